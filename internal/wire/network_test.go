package wire

import (
	"testing"
	"time"
)

// Listen waits briefly for a port that its previous owner still holds.
func TestListenWaitsForThePort(t *testing.T) {
	for _, what := range []string{"tcp", "udp"} {
		t.Run(what, func(t *testing.T) {
			// A port that is free for one protocol may be in use for the other, so bind both first.
			stream, packets, err := hostNetwork{}.Listen(t.Context(), "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			addr, free, freeOther := stream.Addr().String(), stream.Close, packets.Close
			if what == "udp" {
				free, freeOther = freeOther, free
			}
			if err := freeOther(); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if _, _, err := (hostNetwork{}).Listen(t.Context(), addr); err == nil {
				t.Fatal("another process has the port")
			}
			if took := time.Since(began); took < portWait || took > 5*portWait {
				t.Errorf("given up after %v, want %v", took, portWait)
			}
			time.AfterFunc(200*time.Millisecond, func() { _ = free() })
			tcp, udp, err := hostNetwork{}.Listen(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			tcp.Close()
			udp.Close()
		})
	}
}
