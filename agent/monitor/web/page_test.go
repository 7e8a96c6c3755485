package web

import (
	"context"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func ask(h http.Handler, method, path string, change func(*http.Request)) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:5"
	r.SetBasicAuth("monitor", "t0ken")
	if change != nil {
		change(r)
	}
	h.ServeHTTP(w, r)
	return w
}

// A client with the token gets the whole page, which may load only its own files.
func TestPage(t *testing.T) {
	h := serverOf(primary, "t0ken").Handler()
	w := ask(h, http.MethodGet, "/", nil)
	if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "<h1") || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") {
		t.Fatalf("%d %s: %s", w.Code, w.Header(), w.Body)
	}
	policy := w.Header().Get("Content-Security-Policy")
	if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("policy %q", policy)
	}
	parts, err := fs.ReadDir(page, "page")
	if err != nil || len(parts) != len(pageParts)+1 {
		t.Errorf("%d files are embedded, and %d served (%v)", len(parts), len(pageParts)+1, err)
	}
	for _, name := range pageParts {
		if w := ask(h, http.MethodGet, "/page/"+name, nil); w.Code != http.StatusOK || w.Body.Len() == 0 {
			t.Errorf("%s: %d", name, w.Code)
		}
		if w := ask(h, http.MethodGet, "/page/"+name, func(r *http.Request) { r.Header.Del("Authorization") }); w.Code != http.StatusUnauthorized {
			t.Errorf("%s without the credential: %d", name, w.Code)
		}
	}
}

// A rejected client gets a readable reason.
func TestPageRefused(t *testing.T) {
	for _, c := range []struct {
		name, token, method, path string
		change                    func(*http.Request)
		want                      int
		text                      string
	}{
		{"no token is configured", "", "GET", "/", nil, 403, "set http.token_file"},
		{"the browser is to ask for it", "t0ken", "GET", "/", func(r *http.Request) { r.Header.Del("Authorization") }, 401, "send the token"},
		{"in the clear", "t0ken", "GET", "/", func(r *http.Request) { r.RemoteAddr = "192.0.2.7:5" }, 403, "use HTTPS"},
		{"it changes nothing", "t0ken", "POST", "/", nil, 405, ""},
		{"no list of files", "t0ken", "GET", "/page/", nil, 404, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := ask(serverOf(primary, c.token).Handler(), c.method, c.path, c.change)
			if w.Code != c.want || !strings.Contains(w.Body.String(), c.text) {
				t.Errorf("%d %s, want %d %s", w.Code, w.Body, c.want, c.text)
			}
			if asks := w.Header().Get("WWW-Authenticate") != ""; asks != (c.want == 401) {
				t.Errorf("asks for a password: %v", asks)
			}
		})
	}
}

// An SSH tunnel counts as local, whichever address the agent listens on.
func TestFromHere(t *testing.T) {
	for from, want := range map[string]int{"10.0.0.1:5": 200, "[::ffff:10.0.0.1]:5": 200, "127.0.0.1:5": 200, "10.0.0.2:5": 403, "": 403} {
		w := ask(serverOf(primary, "t0ken").Handler(), "GET", "/v1/status", func(r *http.Request) {
			r.RemoteAddr = from
			*r = *r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP("10.0.0.1"), Port: 8802}))
		})
		if w.Code != want {
			t.Errorf("from %q: %d %s, want %d", from, w.Code, w.Body, want)
		}
	}
}

// Unchanged documents cost a polling page only a few bytes.
func TestUnchanged(t *testing.T) {
	h := serverOf(primary, "t0ken").Handler()
	first := ask(h, "GET", "/v1/events", nil)
	tag := first.Header().Get("ETag")
	again := ask(h, "GET", "/v1/events", func(r *http.Request) { r.Header.Set("If-None-Match", tag) })
	if tag == "" || again.Code != http.StatusNotModified || again.Body.Len() > 0 {
		t.Errorf("tag %q, then %d %s", tag, again.Code, again.Body)
	}
	if w := ask(h, "GET", "/v1/events", func(r *http.Request) { r.Header.Set("If-None-Match", `W/"other"`) }); w.Code != http.StatusOK || w.Body.String() != first.Body.String() {
		t.Errorf("with another tag: %d %s", w.Code, w.Body)
	}
	if age := ask(h, "GET", "/v1/status", nil).Header().Get("Age"); age != "0" {
		t.Errorf("age %q", age)
	}
	packed := ask(h, "GET", "/page/words.js", func(r *http.Request) { r.Header.Set("Accept-Encoding", "gzip") })
	if plain := ask(h, "GET", "/page/words.js", nil); packed.Header().Get("Content-Encoding") != "gzip" || packed.Body.Len()*2 > plain.Body.Len() {
		t.Errorf("%d bytes of %d", packed.Body.Len(), plain.Body.Len())
	}
}
