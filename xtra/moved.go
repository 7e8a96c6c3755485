package xtra

import "ha/internal/fsutil"

// These have moved to package fsutil.
var Replace, ReplaceDurably, Copy, Chown, SyncDir = fsutil.Replace, fsutil.ReplaceDurably, fsutil.Copy, fsutil.Chown, fsutil.SyncDir // MOVED
