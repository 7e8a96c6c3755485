package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/internal/wire"
)

// hedgeDelay is the delay before the next address is tried in parallel.
const hedgeDelay = 300 * time.Millisecond

// Client sends requests to the agents of one cluster. A request about the cluster can go to any of them.
type Client struct {
	// HTTP uses mutual TLS with the cluster's secret (wire.HTTPClient).
	HTTP *http.Client
	// Addrs lists the known agents as host:port, in the order to try them.
	Addrs []string
}

// Get requests path, decodes the first successful response into v, and returns the address that sent it. It also
// tries the next address whenever one fails or takes more than 0.3 s. The context's deadline limits the whole call.
//
// An error is a [*coded.Error]. It is the agent's own error if an agent sent one. Otherwise its exit code is
// ExitRefused if an agent has a different secret, and ExitUnreachable if no agent responded.
func (c *Client) Get(ctx context.Context, path string, v any) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(c.Addrs))
	var failures []answer
	next := 0
	ask := func() {
		if next < len(c.Addrs) {
			addr := c.Addrs[next]
			next++
			go func() { answers <- c.do(ctx, http.MethodGet, addr, path, nil) }()
		}
	}
	ask()
	timer := time.NewTicker(hedgeDelay)
	defer timer.Stop()
	var refused error // an agent's refusal, returned only if no other agent succeeds
	for open := len(c.Addrs); open > 0; {
		select {
		case <-timer.C:
			ask()
		case a := <-answers:
			open--
			switch {
			case a.err == nil:
				return a.addr, json.Unmarshal(a.body, v)
			case IsOwnError(a.err):
				refused = a.err
			default:
				failures = append(failures, a)
			}
			ask()
		}
	}
	if refused != nil {
		return "", refused
	}
	return "", unreachable(failures)
}

// answer is the response or the error from one address.
type answer struct {
	addr string
	body []byte
	err  error
}

// Post sends a request that changes something and decodes the response into out. It tries the
// next address when one fails, times out or knows no coordinator, and retries for a few seconds,
// so the request must be idempotent.
func (c *Client) Post(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}
	for began := time.Now(); ; {
		var failures []answer
		var noQuorum *coded.Error // set if an agent knows no coordinator; an election may soon change that
		for _, addr := range c.Addrs {
			actx, cancel := context.WithTimeout(ctx, postTimeout)
			a := c.do(actx, http.MethodPost, addr, path, json.RawMessage(body))
			cancel()
			var own *coded.Error
			switch {
			case a.err == nil:
				return json.Unmarshal(a.body, out)
			case ctx.Err() != nil && len(failures) == 0 && noQuorum == nil:
				return coded.Timeout("%s: %w", addr, ctx.Err())
			case errors.As(a.err, &own) && own.Exit == coded.ExitNoQuorum:
				noQuorum = own
			case own != nil:
				return own
			default:
				failures = append(failures, a)
			}
		}
		switch {
		case noQuorum == nil:
			return unreachable(failures)
		case ctx.Err() != nil || time.Since(began) > electionTimeout:
			return noQuorum
		}
		wait.Sleep(ctx, hedgeDelay)
	}
}

const (
	postTimeout     = 5 * time.Second // how long Post waits for one agent
	electionTimeout = 4 * time.Second // how long Post retries while a coordinator is being elected
)

func (c *Client) do(ctx context.Context, method, addr, path string, in any) answer {
	body, err := Call[json.RawMessage](ctx, c.HTTP, method, "https://"+addr+path, in)
	return answer{addr: addr, body: body, err: err}
}

// unreachable returns an error that lists the addresses tried, why each failed, and what to do.
func unreachable(failures []answer) error {
	if len(failures) == 0 {
		return coded.Unreachable("no agent address is known").
			WithHint("Give an agent's address with --addr host:port, or a configuration file with --config.")
	}
	lines := make([]string, len(failures))
	wrongSecret := false
	for i, f := range failures {
		lines[i] = fmt.Sprintf("  %s: %s", f.addr, reason(f.err))
		wrongSecret = wrongSecret || errors.Is(f.err, wire.ErrWrongSecret)
	}
	tried := strings.Join(lines, "\n")
	if wrongSecret {
		return coded.Refused(coded.CodeWrongSecret, "the cluster does not accept the secret:\n%s%w", tried, hidden{wire.ErrWrongSecret}).
			WithHint("Use --config or HA_CONFIG to give a configuration whose secret_file holds this cluster's secret.")
	}
	return coded.Unreachable("no agent answers:\n%s", tried).
		WithHint("Start an agent (systemctl start ha, or ha agent --config FILE; " +
			"in the sandbox: ha sandbox up), or give the address of a running agent with --addr host:port.")
}

// hidden wraps an error so that errors.Is finds it, but leaves its text out of the message.
type hidden struct{ error }

func (h hidden) Error() string { return "" }
func (h hidden) Unwrap() error { return h.error }

// reason describes a network error for the operator.
func reason(err error) string {
	var dns *net.DNSError
	var netErr net.Error
	switch {
	case errors.Is(err, wire.ErrWrongSecret):
		return "the agent has a different secret"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused (is the agent down?)"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "no route to that host"
	case errors.As(err, &dns):
		return "the name does not resolve: " + dns.Err
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &netErr) && netErr.Timeout():
		return "no answer in time (host down, firewall, or a frozen agent?)"
	}
	return strings.TrimPrefix(err.Error(), "Get ")
}
