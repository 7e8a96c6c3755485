package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"ha/wire"
)

const (
	// sendBound is how long HAProxy's agent-send is waited for: it comes with the connection.
	sendBound = 50 * time.Millisecond
	maxSend   = 64
)

// ServeChecks answers HAProxy's agent-check at l until ctx ends: "up" if this node is the primary,
// or what agent-send asks for ("replica", "replica 5s", "ready").
func (s *Server) ServeChecks(ctx context.Context, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	crowd := wire.ConnLimiter{Max: maxConns}
	for {
		c, err := l.Accept()
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil { // too many open files, say
			s.cfg.Log.Debug("agent-check", "err", err)
			time.Sleep(sendBound)
			continue
		}
		crowd.Add(c)
		go func() {
			defer crowd.Remove(c)
			defer c.Close()
			s.check(c)
		}()
	}
}

func (s *Server) check(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(sendBound))
	asked, _ := bufio.NewReader(io.LimitReader(c, maxSend)).ReadString('\n') // nothing asks for the primary
	_ = c.SetDeadline(time.Now().Add(headerBound))
	_, _ = fmt.Fprintln(c, s.answer(asked))
}

func (s *Server) answer(asked string) string {
	words := strings.FieldsFunc(strings.TrimSpace(asked), func(r rune) bool { return r == ' ' || r == '=' })
	what, limit := "primary", ""
	if len(words) > 0 {
		what, limit = words[0], words[len(words)-1]
	}
	if len(words) < 2 {
		limit = ""
	}
	lag, err := Lag(limit)
	good, known := questions[what]
	if !known {
		err = fmt.Errorf("ask for primary, replica or ready, and not for %q", what)
	}
	switch {
	case err != nil:
		return "down #" + err.Error()
	case good(s.cfg.Look(), lag):
		return "up"
	}
	return "down #it is no " + what // HAProxy splits at blanks, and does not know a word like "down#it"
}
