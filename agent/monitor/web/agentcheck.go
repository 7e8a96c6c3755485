package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"ha/internal/wire"
)

const (
	// sendTimeout is how long to wait for the agent-send string, which HAProxy sends right after it connects.
	sendTimeout = 50 * time.Millisecond
	maxSend     = 64
)

// ServeChecks answers HAProxy's agent-check on l until ctx ends. It replies "up" if this node passes the check
// named in agent-send ("replica", "replica 5s" or "ready"). By default it checks whether this node is the primary.
func (s *Server) ServeChecks(ctx context.Context, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	limiter := wire.ConnLimiter{Max: maxConns}
	for {
		c, err := l.Accept()
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil { // for example, too many open files
			s.cfg.Log.Debug("agent-check", "err", err)
			time.Sleep(sendTimeout)
			continue
		}
		limiter.Add(c)
		go func() {
			defer limiter.Remove(c)
			defer c.Close()
			s.check(c)
		}()
	}
}

func (s *Server) check(c net.Conn) {
	asked := readAgentSend(c) // an empty request means primary
	_ = c.SetDeadline(time.Now().Add(headerTimeout))
	_, _ = fmt.Fprintln(c, s.answer(asked))
}

// readAgentSend returns the line that the client sends within sendTimeout, which may be empty.
func readAgentSend(c net.Conn) string {
	in := bufio.NewReader(io.LimitReader(c, maxSend))
	_ = c.SetDeadline(time.Now().Add(sendTimeout))
	line, err := in.ReadString('\n')
	// If this process was stalled past the deadline, the read failed although the line may have arrived.
	// After CloseRead, a read returns what has arrived without waiting for more.
	if tcp, ok := c.(interface{ CloseRead() error }); ok && errors.Is(err, os.ErrDeadlineExceeded) && tcp.CloseRead() == nil {
		_ = c.SetDeadline(time.Time{})
		rest, _ := in.ReadString('\n')
		line += rest
	}
	return line
}

func (s *Server) answer(asked string) string {
	words := strings.FieldsFunc(strings.TrimSpace(asked), func(r rune) bool { return r == ' ' || r == '=' })
	what, limit := "primary", ""
	if len(words) > 0 {
		what = words[0]
	}
	if len(words) > 1 {
		limit = words[len(words)-1]
	}
	lag, err := ParseLag(limit)
	good, known := checks[what]
	if !known {
		err = fmt.Errorf("unknown check %q: use primary, replica or ready", what)
	}
	switch {
	case err != nil:
		return "down #" + err.Error()
	case good(s.cfg.Node(), lag):
		return "up"
	}
	return "down #not " + what // HAProxy splits the reply at spaces, so a space must follow "down"
}
