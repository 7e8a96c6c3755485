//go:build !linux

package mysqlctl

// received returns 0, because only Linux reports the bytes received on a connection.
func received(string, int) uint64 { return 0 }
