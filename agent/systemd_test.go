package agent

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/sdnotify"
	"ha/raftfsm"
)

// The agent reports its progress to the init system, and its child processes cannot do so on its behalf.
func TestInitNotifier(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv(sdnotify.SocketVariable, path)
	expect := func(want string) {
		t.Helper()
		buf := make([]byte, 1000)
		_ = socket.SetReadDeadline(time.Now().Add(10 * time.Second))
		if n, err := socket.Read(buf); err != nil || !strings.HasPrefix(string(buf[:n]), want) {
			t.Errorf("received %q (%v), want %s", buf[:n], err, want)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var log bytes.Buffer
	report := initNotifier(ctx, slog.New(slog.NewTextHandler(&log, nil)))
	expect("STATUS=")
	if left, is := os.LookupEnv(sdnotify.SocketVariable); is {
		t.Errorf("mysqld would inherit %s=%s", sdnotify.SocketVariable, left)
	}
	report("READY=1")
	expect("READY=1")
	if log.Len() > 0 {
		t.Error(log.String())
	}
	if err := socket.Close(); err != nil {
		t.Fatal(err)
	}
	report("READY=1")
	if !strings.Contains(log.String(), "cannot notify the init system") {
		t.Error("the log does not report that systemd waits in vain")
	}
}

// An agent that restarts within its process, as after a recovery, does not send STOPPING=1: systemd
// would kill the process after TimeoutStopSec=.
func TestInitNotifierDuringRestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv(sdnotify.SocketVariable, path)
	ctx, stop := context.WithCancel(t.Context())
	initNotifier(ctx, slog.New(slog.DiscardHandler))
	stop()
	var received []string
	for buf := make([]byte, 1000); ; {
		_ = socket.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
		n, err := socket.Read(buf)
		if err != nil {
			break
		}
		received = append(received, string(buf[:n]))
	}
	if len(received) != 1 || !strings.HasPrefix(received[0], "STATUS=") {
		t.Errorf("received %q", received)
	}
}

func TestReadyAfterTheLeaseIsRenewed(t *testing.T) {
	for elected, want := range map[time.Duration]time.Duration{
		0:               leaseRenewedWithin,
		2 * time.Second: 2*time.Second + leaseRenewedWithin,
		time.Hour:       readyWithin,
	} {
		synctest.Test(t, func(t *testing.T) {
			began, announced := time.Now(), make(chan time.Duration, 2)
			ready := newReadiness(func() { announced <- time.Since(began) })
			send := ready.observe(func(context.Context, raftfsm.Report) (raftfsm.Grant, error) {
				if time.Since(began) < elected {
					return raftfsm.Grant{}, context.DeadlineExceeded
				}
				return raftfsm.Grant{}, nil
			})
			for range 100 {
				_, _ = send(t.Context(), raftfsm.Report{})
				time.Sleep(100 * time.Millisecond)
			}
			if got := <-announced; got != want || len(announced) > 0 {
				t.Errorf("coordinator after %v: ready after %v and %d more times, want once after %v", elected, got, len(announced), want)
			}
		})
	}
}
