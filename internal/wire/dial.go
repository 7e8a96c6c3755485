package wire

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

// ErrWrongSecret means that the two ends of a connection have different cluster secrets.
var ErrWrongSecret = errors.New("the other side has a different cluster secret")

// Dial connects to the agent at addr (host:port) and negotiates proto ([ProtoRaft], [ProtoGossip]).
// ctx applies only to connecting. If the peer has a different secret, the error is [ErrWrongSecret].
func Dial(ctx context.Context, addr, proto string, id *Identity) (net.Conn, error) {
	raw, err := id.Names.Dial(ctx, addr, id.network().Dial)
	if err != nil {
		return nil, err // the error already names the address
	}
	conn := tls.Client(raw, id.ClientTLS(proto))
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("dial %s: %w", addr, ClassifyDialError(err))
	}
	if got := conn.ConnectionState().NegotiatedProtocol; got != proto {
		conn.Close()
		return nil, fmt.Errorf("dial %s: the peer negotiated protocol %q instead of %q", addr, got, proto)
	}
	return conn, nil
}

// HTTPClient returns a client for the API of any number of agents (https://host:port/…). Requests to one
// agent share one persistent HTTP/2 connection, which is closed about 3 s after the agent stops answering
// pings. The client has no timeout, so each request's context must set one. Pass errors to
// [ClassifyDialError] to recognize a wrong secret.
//
// Use [StreamClient] for bulk data, which would delay the heartbeats on a shared connection.
func HTTPClient(id *Identity) *http.Client {
	var p http.Protocols
	p.SetHTTP2(true)
	t := transport(p, id, "h2")
	t.HTTP2 = &http.HTTP2Config{
		SendPingTimeout:  2 * time.Second,
		PingTimeout:      time.Second,
		WriteByteTimeout: 3 * time.Second,
	}
	return &http.Client{Transport: t}
}

// StreamClient is like [HTTPClient] but uses HTTP/1.1, so that each long transfer has its own connection.
func StreamClient(id *Identity) *http.Client {
	var p http.Protocols
	p.SetHTTP1(true)
	return &http.Client{Transport: transport(p, id, "http/1.1")}
}

// dialTimeout limits an HTTP client's dial. It is needed because a dial can continue after its request is canceled.
const dialTimeout = 3 * time.Second

func transport(p http.Protocols, id *Identity, proto string) *http.Transport {
	return &http.Transport{
		Protocols: &p,
		DialTLSContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			dctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			raw, err := id.Names.Dial(dctx, addr, id.network().Dial)
			if err != nil {
				return nil, err
			}
			conn := tls.Client(raw, id.ClientTLS(proto)) // build the TLS configuration for each connection, because the certificate can change
			hctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
			defer cancel()
			if err := conn.HandshakeContext(hctx); err != nil {
				raw.Close()
				return nil, err
			}
			return conn, nil
		},
		MaxIdleConnsPerHost: 4,
		IdleConnTimeout:     90 * time.Second,
		DisableCompression:  true,
	}
}

// ClassifyDialError wraps err in [ErrWrongSecret] if either side rejected the other's certificate:
// the peer sent a TLS alert (in TLS 1.3 as late as the first read), or its certificate is from
// another CA. Other errors and nil are returned unchanged.
func ClassifyDialError(err error) error {
	if err == nil || errors.Is(err, ErrWrongSecret) || !certificateRefused(err) {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrWrongSecret, err)
}

func certificateRefused(err error) bool {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return true
	}
	// crypto/tls does not export its alert type, so match the operation name and the error text, which are stable.
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "remote error" || op.Err == nil {
		return false
	}
	for _, alert := range []string{"unknown certificate authority", "bad certificate", "certificate required"} {
		if strings.Contains(op.Err.Error(), alert) {
			return true
		}
	}
	return false
}
