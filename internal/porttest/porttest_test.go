package porttest

import "testing"

// Among this many ports that the kernel picks for sockets that are closed at once, some are equal.
func TestNoPortIsGivenOutTwice(t *testing.T) {
	seen := map[int]bool{}
	for range 500 {
		port := Reserve(t, "127.0.0.1")
		if seen[port] {
			t.Fatalf("port %d was reserved twice", port)
		}
		seen[port] = true
	}
}
