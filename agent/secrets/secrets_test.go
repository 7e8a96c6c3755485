package secrets

import (
	"testing"

	"ha/api"
	"ha/internal/wire"
)

// A step may be repeated at any time but never skipped, so any two agents always share a secret.
func TestAfterStep(t *testing.T) {
	before, accepts, uses, ended := wire.Secrets{Uses: "a"}, wire.Secrets{Uses: "a", Next: "b"}, wire.Secrets{Uses: "b", Last: "a"}, wire.Secrets{Uses: "b"}
	for _, c := range []struct {
		now    wire.Secrets
		do     string
		secret string
		want   wire.Secrets
		ok     bool
	}{
		{before, api.SecretAccept, "b", accepts, true},
		{before, api.SecretUse, "b", before, false},
		{before, api.SecretEnd, "b", before, false},
		{accepts, api.SecretAccept, "b", accepts, true},
		{accepts, api.SecretAccept, "c", accepts, false}, // two concurrent rotations
		{accepts, api.SecretUse, "b", uses, true},
		{accepts, api.SecretEnd, "b", accepts, false},
		{uses, api.SecretAccept, "b", uses, true},
		{uses, api.SecretAccept, "c", uses, false},
		{uses, api.SecretUse, "b", uses, true},
		{uses, api.SecretEnd, "b", ended, true},
		{ended, api.SecretAccept, "b", ended, true},
		{ended, api.SecretUse, "b", ended, true},
		{ended, api.SecretEnd, "b", ended, true},
		{ended, "what a later release does", "b", ended, false},
	} {
		if got, ok := afterStep(c.now, c.do, c.secret); got != c.want || ok != c.ok {
			t.Errorf("%+v, %s %s: %+v %v, want %+v %v", c.now, c.do, c.secret, got, ok, c.want, c.ok)
		}
		if back := wire.ReadSecrets(c.now.String() + "\n"); wire.ReadSecrets(c.now.String()) != c.now || back.Next != c.now.Next || back.Last != c.now.Last {
			t.Errorf("%+v is read as %+v", c.now, back)
		}
	}
}
