package notify

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// secrets are the webhook's secrets, which must not appear in errors.
const (
	secretPath = "/services/T0KEN/p4th"
	secretWord = "b34rer"
)

var sample = Message{ID: "x-1", Event: Appeared, Code: "HA-LAG", Severity: "warning", Node: "n2", What: "it's \"late\" $(id) `id`", Text: "text", Since: begin}

func webhookTo(to string) *Webhook {
	return NewWebhook(func() (*url.URL, error) { return url.Parse(to) },
		func() (http.Header, error) { return http.Header{"Authorization": {"Bearer " + secretWord}}, nil })
}

// post sends the message to a server and returns what the server received.
func post(t *testing.T, serve http.HandlerFunc) (got []Message, err error) {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m Message
		if r.Header.Get("Authorization") != "Bearer "+secretWord || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("headers %v", r.Header)
		}
		if r.Method == http.MethodPost && json.NewDecoder(r.Body).Decode(&m) == nil {
			got = append(got, m)
		}
		serve(w, r)
	}))
	defer srv.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	err = webhookTo(strings.Replace(srv.URL, "//", "//me:pa55word@", 1)+secretPath+"?key=qu3ry").Send(ctx, sample)
	return got, err
}

func TestWebhook(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a redirect led to another server: %s", r.URL) }))
	defer elsewhere.Close()
	checkRedirect, until := 0, make(chan struct{})
	defer close(until)
	for _, c := range []struct {
		name  string
		serve http.HandlerFunc
		posts int
		err   string // empty: none
		is    answerError
	}{
		{"taken", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }, 1, "", answerError{}},
		{"it explains", func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, "no_text at "+r.URL.String()+" for "+r.Header.Get("Authorization")+"\nbye", http.StatusForbidden)
		}, 1, "403 Forbidden: no_text at ... for ... bye", answerError{}},
		{"it does not like the message", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }, 1, "400 Bad Request", answerError{refused: true}},
		{"too many", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "30")
			w.WriteHeader(http.StatusTooManyRequests)
		}, 1, "429 Too Many Requests", answerError{after: 30 * time.Second}},
		{"to another server", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+"/s3cret", http.StatusTemporaryRedirect)
		}, 1, "the webhook redirects to " + elsewhere.URL + ", which is not followed", answerError{}},
		{"on the same server", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/other" {
				http.Redirect(w, r, "/other", http.StatusPermanentRedirect)
			}
		}, 2, "", answerError{}},
		{"as after a form", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/thanks" {
				http.Redirect(w, r, "/thanks", http.StatusFound)
			}
		}, 1, "the redirect would drop the POST body", answerError{}},
		{"in a circle", func(w http.ResponseWriter, r *http.Request) {
			checkRedirect++
			http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
		}, maxRedirects + 1, "too many redirects", answerError{}},
		{"the connection breaks", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 1, "EOF", answerError{}},
		{"no answer", func(_ http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
			case <-until:
			}
		}, 1, "no answer in time", answerError{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := post(t, c.serve)
			if len(got) != c.posts || got[0].What != sample.What {
				t.Errorf("%d messages: %+v", len(got), got)
			}
			if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatalf("%v, want %q", err, c.err)
			}
			var is answerError
			if errors.As(err, &is); is.refused != c.is.refused || is.after != c.is.after {
				t.Errorf("%+v", is)
			}
			for _, secret := range []string{"T0KEN", "p4th", "qu3ry", secretWord, "pa55word", "s3cret"} {
				if err != nil && strings.Contains(err.Error(), secret) {
					t.Errorf("%q has a secret", err)
				}
			}
		})
	}
	if checkRedirect != maxRedirects+1 {
		t.Errorf("%d redirects were followed", checkRedirect)
	}
}

func TestCommand(t *testing.T) {
	dir := t.TempDir()
	sh := func(script string) Command { return Command{"/bin/sh", "-c", script} }
	send := func(c Command, bound time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), bound)
		defer cancel()
		return c.Send(ctx, sample)
	}
	if err := send(sh(`cat >`+dir+`/in; printf %s "$HA_CODE $HA_WHAT" >`+dir+`/env`), 10*time.Second); err != nil {
		t.Fatal(err)
	}
	in, _ := os.ReadFile(filepath.Join(dir, "in"))
	env, _ := os.ReadFile(filepath.Join(dir, "env"))
	var m Message
	if err := json.Unmarshal(in, &m); err != nil || m.What != sample.What || string(env) != "HA-LAG "+sample.What {
		t.Errorf("%s, %q, %v", in, env, err)
	}
	for _, c := range []struct {
		name, script, err string
	}{
		{"it does not read", "exit 0", ""},
		{"it leaves a child process behind", "sleep 5 & exit 0", ""},
		{"it fails", "yes | head -c 100000; echo; echo no number; exit 3", "no number"},
		{"it hangs", "echo waiting; sleep 100", "killed after the timeout (notify.timeout): waiting"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			err := send(sh(c.script), 2*time.Second)
			if (err == nil) != (c.err == "") || err != nil && !strings.HasSuffix(err.Error(), c.err) {
				t.Errorf("%v, want %q", err, c.err)
			}
			if took := time.Since(began); took > 4*time.Second {
				t.Errorf("it took %s", took)
			}
		})
	}
	if err := send(Command{filepath.Join(dir, "none")}, time.Second); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no such program: %v", err)
	}
}
