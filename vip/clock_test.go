package vip

import "ha/internal/platform"

// boottime is the clock that the tests measure leases by.
var boottime = platform.Boottime
