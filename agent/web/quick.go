package web

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ha/wire"
)

// quick is in front of the HTTP server and answers the few questions that balancers ask thousands
// of times a second: in the usual form they need no more than a read and a write. All else goes on to
// the server as it came, and so does whatever is unusual.
type quick struct {
	net.Listener
	s     *Server
	crowd *wire.Crowd
	rest  chan net.Conn
	ended chan struct{}
}

// sameFor is for how long a connection gets the same answer to the same question.
const sameFor = 20 * time.Millisecond

// maxQuestion is how long a usual question may be, with its headers.
const maxQuestion = 2048

// begun is a connection of which some was read.
type begun struct {
	net.Conn
	in *bufio.Reader
}

func (b *begun) Read(p []byte) (int, error) { return b.in.Read(p) }

// run takes connections until ctx ends.
func (q *quick) run(ctx context.Context) {
	defer close(q.ended)
	for {
		c, err := q.Listener.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			time.Sleep(10 * time.Millisecond) // too many files are open
			continue
		}
		b := &begun{c, bufio.NewReaderSize(c, maxQuestion)}
		q.crowd.Enter(b)
		go q.talk(b)
	}
}

// Accept gives the HTTP server what is left to it.
func (q *quick) Accept() (net.Conn, error) {
	select {
	case c := <-q.rest:
		return c, nil
	case <-q.ended:
		return nil, net.ErrClosed
	}
}

// talk answers usual questions, one after the other.
func (q *quick) talk(b *begun) {
	if q.s.cfg.TLS != nil && speaksTLS(b) {
		if !q.pass(tls.Server(b, q.s.cfg.TLS)) {
			q.drop(b)
		}
		return
	}
	var until, at time.Time
	var asked, answer []byte
	var last bool
	for {
		head, now, err := readHead(b, &until)
		if err != nil {
			break
		}
		if !bytes.Equal(head, asked) || now.Sub(at) > sameFor { // who asks so often gets the same answer
			answer, last = q.s.usual(head)
			asked, at = append(asked[:0], head...), now
		}
		if answer == nil {
			if q.pass(b) {
				return
			}
			break
		}
		if _, err := b.Write(answer); err != nil || last {
			break
		}
		_, _ = b.in.Discard(len(head))
	}
	q.drop(b)
}

// pass hands a connection to the HTTP server. It returns false if that has ended.
func (q *quick) pass(c net.Conn) bool {
	_ = c.SetDeadline(time.Time{})
	select {
	case q.rest <- c:
		return true
	case <-q.ended:
		return false
	}
}

func (q *quick) drop(b *begun) {
	q.crowd.Leave(b)
	_ = b.Close()
}

// tlsHandshake is the first byte that a TLS client sends. No HTTP request begins with it.
const tlsHandshake = 0x16

// speaksTLS waits for a client's first byte. A client that sends none is closed.
func speaksTLS(b *begun) bool {
	_ = b.SetDeadline(time.Now().Add(idleBound))
	first, err := b.in.Peek(1)
	if err != nil {
		_ = b.Close()
		return false
	}
	return first[0] == tlsHandshake
}

// readHead waits for a whole question, and says when it came. One that is too long comes in part.
// until is when the connection is over unless something comes.
func readHead(b *begun, until *time.Time) (head []byte, now time.Time, err error) {
	if until.IsZero() {
		*until = time.Now().Add(idleBound)
		err = b.SetDeadline(*until)
	}
	for want := 1; err == nil; want = len(head) + 1 {
		if _, err = b.in.Peek(want); err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return nil, now, err
		}
		now = time.Now()
		head, _ = b.in.Peek(b.in.Buffered())
		end := bytes.Index(head, []byte("\r\n\r\n"))
		switch {
		case end >= 0 && until.Sub(now) < idleBound-time.Second:
			*until = now.Add(idleBound)
			return head[:end+4], now, b.SetDeadline(*until)
		case end >= 0:
			return head[:end+4], now, nil
		case len(head) == maxQuestion:
			return head, now, nil
		case want == 1: // who has begun is not to take long
			*until = now.Add(headerBound)
			err = b.SetDeadline(*until)
		}
	}
	return nil, now, err
}

// usual answers a question about this node's health; nil: it is none, or has something unusual.
func (s *Server) usual(head []byte) (answer []byte, last bool) {
	if !bytes.HasSuffix(head, []byte("\r\n\r\n")) {
		return nil, false
	}
	line, rest, _ := strings.Cut(string(head), "\r\n")
	method, line, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(line, " ")
	if version != "HTTP/1.1" || method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions {
		return nil, false
	}
	path, query, _ := strings.Cut(strings.TrimPrefix(target, "/"), "?")
	good, known := questions[path]
	if path == "health" {
		good, known = func(n Node, _ time.Duration) bool { return n.Well() }, true
	}
	text, given := strings.CutPrefix(query, "lag=")
	lag, err := Lag(text)
	if !known || query != "" && !given || strings.ContainsAny(text, "&%+;") || err != nil {
		return nil, false
	}
	host := false
	for header := range strings.SplitSeq(strings.TrimSuffix(rest, "\r\n\r\n"), "\r\n") {
		name, value, ok := strings.Cut(header, ":")
		switch strings.ToLower(name) {
		case "host":
			host = ok
		case "connection":
			if value = strings.ToLower(strings.TrimSpace(value)); value != "close" && value != "keep-alive" {
				return nil, false
			}
			last = value == "close"
		case "content-length", "transfer-encoding", "expect", "upgrade":
			return nil, false
		}
	}
	if !host {
		return nil, false
	}
	n := s.cfg.Look()
	code := "503 Service Unavailable"
	if good(n, lag) {
		code = "200 OK"
	}
	out := append(make([]byte, 0, 256), "HTTP/1.1 "+code+"\r\nCache-Control: no-store\r\nContent-Type: application/json\r\nDate: "...)
	out = append(time.Now().UTC().AppendFormat(out, http.TimeFormat), "\r\n"...)
	if last {
		out = append(out, "Connection: close\r\n"...)
	}
	switch method {
	case http.MethodOptions:
		out = append(out, "Content-Length: 0\r\n"...)
	case http.MethodGet:
		body, err := json.Marshal(n)
		if err != nil {
			return nil, false
		}
		out = append(out, "Content-Length: "...)
		out = append(strconv.AppendInt(out, int64(len(body)+1), 10), "\r\n\r\n"...)
		return append(append(out, body...), '\n'), last
	}
	return append(out, "\r\n"...), last
}
