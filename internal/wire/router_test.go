package wire

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
)

func mustCredential(t *testing.T, secret string) Credential {
	t.Helper()
	c, err := ParseCredential(DeriveKeys(secret).RouterCredential() + "\n")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestParseCredentialRejects(t *testing.T) {
	good := DeriveKeys("s").RouterCredential()
	for _, text := range []string{NewSecret(), good[:len(good)-4], good + "!"} {
		if _, err := ParseCredential(text); err == nil || strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCredentialOpensOnlyTheRouterProtocol(t *testing.T) {
	s, _ := mustServer(t, mustIdentity(t, "s", "a"), http.NotFoundHandler())
	refused := func(c Credential, protos ...string) bool {
		cfg := c.keys.config()
		cfg.NextProtos, cfg.VerifyConnection = protos, nil
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.keys.own, nil }
		conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctxFor(t, 5*time.Second), "tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		_, err = conn.Read(make([]byte, 1))
		return certificateRefused(err)
	}
	for _, protos := range [][]string{nil, {"h2"}, {"http/1.1"}, {ProtoRaft}, {ProtoGossip}} {
		if !refused(mustCredential(t, "s"), protos...) {
			t.Errorf("the credential opens %v", protos)
		}
	}
	if refused(mustCredential(t, "s"), ProtoRouter) || !refused(mustCredential(t, "other"), ProtoRouter) {
		t.Error("the router protocol must accept this cluster's credential, and no other")
	}
}

func TestRouterIsNotTakenForAnAgent(t *testing.T) {
	c, id := mustCredential(t, "s"), mustIdentity(t, "other", "a")
	id.routers[0].own = c.keys.own
	s, _ := mustServer(t, id, nil)
	if _, err := c.Dial(ctxFor(t, 5*time.Second), nil, s.Addr().String()); !errors.Is(err, ErrWrongCredential) {
		t.Errorf("got %v", err)
	}
}

func TestCredentialEndsWithItsSecret(t *testing.T) {
	id := mustIdentity(t, Secrets{Uses: "new", Last: "old"}.String(), "a")
	s, log := mustServer(t, id, nil)
	l, conns := s.Routers(), map[string]net.Conn{}
	defer time.AfterFunc(10*time.Second, func() { l.Close() }).Stop()
	for _, secret := range []string{"old", "new"} {
		conn, err := mustCredential(t, secret).Dial(ctxFor(t, 5*time.Second), nil, s.Addr().String())
		if err == nil {
			defer conn.Close()
			_, err = l.Accept()
		}
		if err != nil {
			t.Fatal(secret, err)
		}
		conns[secret] = conn
	}
	if err := id.Use(DeriveKeys("new")); err != nil {
		t.Fatal(err)
	}
	s.CloseUntrusted()
	for secret, limit := range map[string]time.Duration{"old": 5 * time.Second, "new": 50 * time.Millisecond} {
		_ = conns[secret].SetDeadline(time.Now().Add(limit))
		if _, err := conns[secret].Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) != (secret == "new") {
			t.Errorf("the %s connection: %v", secret, err)
		}
	}
	if _, err := mustCredential(t, "old").Dial(ctxFor(t, 5*time.Second), nil, s.Addr().String()); !errors.Is(err, ErrWrongCredential) {
		t.Errorf("got %v", err)
	}
	polltest.Eventually(t, 5*time.Second, "the agent logs the cause", func() bool { return log.has(ErrWrongCredential) })
}

func TestRouterDialsAnotherService(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	_, err := mustCredential(t, "s").Dial(ctxFor(t, 5*time.Second), nil, other.Listener.Addr().String())
	if err == nil || !strings.Contains(err.Error(), "not an agent's port") {
		t.Errorf("got %v", err)
	}
}
