package temporary

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestSocketFitsItsAddress(t *testing.T) {
	for live, want := range map[string]string{"/run/sock": "/run/sock.trial", "/run/" + strings.Repeat("s", 97): "/run/.ha.trial"} {
		if got := Socket(live, ".trial"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNoServerIsLeft(t *testing.T) {
	ctx, n := mysqltest.Ctx(t, 3*time.Minute), mysqltest.Start(t, 1)[0]
	if err := n.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	handle := func() *mysqlctl.Server { return New(n.Config, n.Config.DataDir, n.Config.LogFile, ".trial", nil) }
	server, failure := handle(), errors.New("failure")
	if err := Run(ctx, server, time.Minute, func(context.Context) error { return failure }); !errors.Is(err, failure) || server.Process.Alive() {
		t.Fatalf("after %v, the server is alive: %t", err, server.Process.Alive())
	}
	leftover := handle()
	defer leftover.Connections.Close()
	if err := errors.Join(leftover.Start(ctx), Stop(handle(), true)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-leftover.Process.Exited():
	case <-ctx.Done():
		t.Error("a server that another handle has started still runs")
	}
}
