package agentlog

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/coded"
	"ha/internal/wire/wiretest"
	"ha/raftfsm"
)

func TestCommitsWait(t *testing.T) {
	asHaSetsIt := map[string]string{"rpl_semi_sync_master_enabled": "ON", "rpl_semi_sync_master_status": "ON",
		"rpl_semi_sync_master_wait_no_slave": "ON", "rpl_semi_sync_master_timeout": "4294967295"}
	if !commitsWait(asHaSetsIt) {
		t.Error("commits do not wait with ha's settings")
	}
	for name, value := range map[string]string{"enabled": "OFF", "status": "OFF", "wait_no_slave": "OFF", "timeout": "10000"} {
		changed := maps.Clone(asHaSetsIt)
		changed["rpl_semi_sync_master_"+name] = value
		if commitsWait(changed) {
			t.Errorf("commits wait with %s=%s", name, value)
		}
	}
}

func TestOnlyASilentSourceCountsAsGone(t *testing.T) {
	for name, tt := range map[string]struct {
		serve func(net.Conn)
		runs  bool
	}{
		"closes at once": {func(net.Conn) {}, false},
		"frozen":         {func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }, false},
		"says something late": {func(c net.Conn) {
			time.Sleep(inspectTimeout / 2)
			_, _ = c.Write([]byte{1})
		}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := wiretest.New()
			listener, _, err := network.Process("10.0.0.1").Listen(t.Context(), "10.0.0.1:3306")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			served := make(chan struct{})
			go func() {
				defer close(served)
				if c, err := listener.Accept(); err == nil {
					defer c.Close()
					tt.serve(c)
				}
			}()
			noCertificates := func(context.Context, string, int) (*tls.Config, error) { return nil, errors.New("no certificates") }
			l := &Log{cfg: Config{Network: network.Process("10.0.0.2"), TLS: noCertificates}}
			_, err = l.InspectSource(t.Context(), raftfsm.Source{Host: "10.0.0.1", Port: 3306}, time.Second)
			if err == nil || (coded.CodeOf(err) == coded.CodeCannotClose) != tt.runs {
				t.Errorf("%s: %v", name, err)
			}
			<-served
		})
	}
}
