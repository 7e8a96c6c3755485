package certs

import (
	"errors"
	"testing"
	"time"

	"ha/agent/component"
	"ha/mysqlctl"
)

func TestOnlyFailedConnectionsCount(t *testing.T) {
	now := time.Now()
	refused := mysqlctl.LogIn(t.Context(), new(component.Env).Dial, mysqlctl.Source{Host: "127.0.0.1", Port: 0}, nil) // nothing listens on that port
	l := logins{}.after(now, refused).after(now, refused)
	if l.failures != 2 || !l.due(now) {
		t.Errorf("after %v: %+v", refused, l)
	}
	if l = l.after(now, errors.New("access denied")); l.failures != 0 || l.due(now) || !l.due(now.Add(loginInterval)) {
		t.Errorf("after an answer of the server: %+v", l)
	}
}
