package auth

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/router/protocol"
)

var errDenied = &protocol.Error{Code: 1045}

// A step names an event, a password and a server, which is in upper case while it is the primary. "login" is a client's.
// The router's attempt is "skipped", or has the named outcome.
func TestWhichPasswordsAreTried(t *testing.T) {
	outcomes := map[string]error{"refused": errDenied, "locks": &protocol.Error{Code: 3955}, "full": &protocol.Error{Code: 1040}, "lost": io.EOF}
	for name, c := range map[string]struct{ account, steps string }{
		"later primaries":       {steps: "login 1 A, refused 1 B, skipped 1 B, skipped 1 a, skipped 1 C"},
		"locked":                {steps: "login 1 A, locks 1 B, skipped 1 C"},
		"other errors":          {steps: "login 1 A, full 1 B, lost 1 B, works 1 B"},
		"standby":               {steps: "login 1 A, refused 1 b, skipped 1 b, skipped 1 B"},
		"standby, known change": {steps: "login 1 A, login 2 A, refused 1 b, skipped 1 A, works 2 B"},
		"dual passwords":        {steps: "login 1 A, login 2 A, works 1 B, works 2 B"},
		"several old passwords": {steps: "login 1 A, login 2 A, login 3 A, skipped 1 B, refused 3 B, skipped 2 B"},
		"forgotten":             {steps: "login 1 A, login 2 A, login 3 A, login 4 A, login 5 A, skipped 1 B, works 5 B"},
		"changed back":          {steps: "login 1 A, login 2 A, refused 1 B, login 1 B, refused 2 A, works 1 A"},
		"replica lacks the new": {steps: "login 1 A, refused 1 b, works 1 c, login 1 A, skipped 1 b, works 1 B"},
		"replica has caught up": {steps: "login 1 A, refused 1 b, login 1 b, works 1 b"},
		"replica has the old":   {steps: "login 1 A, refused 1 A, login 1 b, works 1 b, skipped 1 A, skipped 1 c"},
		"replica has changed":   {steps: "login 1 b, refused 1 b, skipped 1 A"},
		"two attempts":          {" FAILED_LOGIN_ATTEMPTS 2 ", "login 1 A, login 2 A, skipped 1 B, login 1 A, works 1 B, works 2 B"},
		"two attempts and lag":  {" FAILED_LOGIN_ATTEMPTS 2 ", "login 2 A, login 1 b, works 2 C"},
		"twenty attempts":       {" FAILED_LOGIN_ATTEMPTS 20 ", "login 1 A, login 2 A, works 1 B"},
		"MariaDB lists password 1": {
			" IDENTIFIED VIA mysql_native_password USING '*E6CC90B878B948C35E92B003C792C46C58C4AF40' OR ",
			"login 1 A, login 2 A, login 3 A, works 1 B, skipped 2 B",
		},
	} {
		v := emptyVault(t)
		synctest.Test(t, func(t *testing.T) {
			for step := range strings.SplitSeq(c.steps, ", ") {
				time.Sleep(time.Millisecond)
				words := strings.Fields(step)
				event, s, on := words[0], newSecret([]byte(words[1])), Server{strings.ToLower(words[2]), words[2] < "a"}
				if event == "login" {
					if v.store("u", s, on, time.Now()) {
						v.retire("u", s, on, definition(c.account))
					}
					continue
				}
				tried := false
				err := (&Credential{vault: v, user: "u", secret: s}).Try(t.Context(), on, func() error {
					tried = true
					return outcomes[event]
				})
				if tried == (event == "skipped") || (err == nil) != (event == "works") {
					t.Errorf("%s, at %q: tried: %v, %v", name, step, tried, err)
				}
			}
		})
	}
}

func TestParallelLogins(t *testing.T) {
	for name, c := range map[string]struct {
		outcome  error
		attempts int32
		takes    time.Duration
	}{
		"one is refused for all":  {errDenied, 1, time.Second},
		"all follow the first":    {nil, 50, 2 * time.Second},
		"the wait has a deadline": {errors.New("no answer"), 3, 3 * time.Second},
	} {
		v := emptyVault(t)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			s, on, began := newSecret([]byte("pw")), Server{"a", true}, time.Now()
			v.store("u", s, on, began)
			var attempts atomic.Int32
			var sessions sync.WaitGroup
			for range 50 {
				sessions.Go(func() {
					_ = (&Credential{vault: v, user: "u", secret: s}).Try(ctx, on, func() error {
						attempts.Add(1)
						time.Sleep(time.Second)
						return c.outcome
					})
				})
			}
			if sessions.Wait(); attempts.Load() != c.attempts || time.Since(began) != c.takes {
				t.Errorf("%s: %d attempts in %s", name, attempts.Load(), time.Since(began))
			}
		})
	}
}

func TestFirstLoginIsPassedToASecondServer(t *testing.T) {
	c := emptyVault(t).Begin(nil, protocol.Login{User: "u"}, nil).Credential()
	c.secret = newSecret([]byte("pw")) // the first server asked for it and failed
	attempts := 0
	for _, outcome := range []error{io.EOF, nil, errDenied, errDenied} {
		_ = c.Try(t.Context(), Server{"b", true}, func() error {
			attempts++
			return outcome
		})
	}
	if attempts != 3 {
		t.Errorf("%d attempts, want all up to the first refusal", attempts)
	}
}
