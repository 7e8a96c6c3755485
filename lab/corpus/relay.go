package main

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"ha/router/protocol"
)

// relay passes one test's connections to a server. It counts the statements, and can hold the test between two of them.
type relay struct {
	target string
	// hold is called before the statements whose numbers are in stops.
	hold func()
	// refused is called with an error message of the router, before the client can see it.
	refused func(message string)
	// routerLog is the file in which the router explains why it has closed an idle session.
	routerLog string

	mu         sync.Mutex
	stops      []int // ascending
	statements int
	locking    map[net.Conn]bool // for each session, whether it is between LOCK TABLES and UNLOCK TABLES
}

// serve accepts connections until ctx ends.
func (r *relay) serve(ctx context.Context, listener net.Listener) {
	context.AfterFunc(ctx, func() { listener.Close() })
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := new(net.Dialer).DialContext(ctx, "tcp", r.target)
		if err != nil {
			client.Close()
			continue
		}
		go r.passCommands(client, server)
		go r.passAnswers(ctx, client, server)
	}
}

func (r *relay) passCommands(client, server net.Conn) {
	defer server.Close()
	reader := bufio.NewReader(client)
	for {
		header, err := reader.Peek(4)
		if err != nil {
			return
		}
		packet := make([]byte, 4+int(header[0])+int(header[1])<<8+int(header[2])<<16)
		if _, err := io.ReadFull(reader, packet); err != nil {
			return
		}
		beginsCommand := packet[3] == 0 && len(packet) > 4
		if beginsCommand && r.stopsAt(client, packet[4], packet[5:]) {
			r.hold()
		}
		if _, err := server.Write(packet); err != nil {
			return
		}
	}
}

const (
	comQuit    = 0x01
	comQuery   = 0x03
	comPrepare = 0x16
	comExecute = 0x17
)

var lockStatement = regexp.MustCompile(`^\W*(un)?lock\s+table`)

// stopsAt counts a command, and reports whether to hold it. A stop is put off while tables are locked, because that
// would prevent the switchover for all tests. It is also put off while the test has several sessions, because one
// would see the rollback of another before the router can report it.
func (r *relay) stopsAt(client net.Conn, command byte, body []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if command == comQuit {
		delete(r.locking, client)
	}
	text := strings.ToLower(string(body[:min(len(body), 40)]))
	isStatement := command == comQuery || command == comPrepare || command == comExecute
	if !isStatement || strings.Contains(text, "show warnings") { // mysqltest sends that by itself
		return false
	}
	r.statements++
	locking := r.locking[client]
	r.locking[client] = locking
	due := len(r.stops) > 0 && r.statements >= r.stops[0] && len(r.locking) == 1 && !locking
	if due {
		r.stops = r.stops[1:]
	}
	if match := lockStatement.FindStringSubmatch(text); match != nil {
		r.locking[client] = match[1] != "un"
	}
	return due
}

func (r *relay) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.statements
}

func (r *relay) passAnswers(ctx context.Context, client, server net.Conn) {
	defer client.Close()
	buffer := make([]byte, 1<<16)
	for {
		n, err := server.Read(buffer)
		if err != nil {
			if reason := r.whyClosed(ctx, server); reason != "" {
				r.refused(reason)
			}
			return
		}
		if _, message, found := bytes.Cut(buffer[:n], []byte(protocol.RouterPrefix)); found {
			r.refused(reasonIn(string(message)))
			return
		}
		if _, err := client.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// reasonIn returns the part of the router's message that its log would have.
func reasonIn(message string) string {
	if _, reason, found := strings.Cut(message, "("); found {
		message = reason
	}
	return message[:strings.IndexAny(message+")", ":)]")]
}

// whyClosed returns the reason that the router logs for closing a connection, if any. The log can lag behind.
func (r *relay) whyClosed(ctx context.Context, server net.Conn) string {
	entry := regexp.MustCompile(`client=` + regexp.QuoteMeta(server.LocalAddr().String()) + ` .*reason="?([^":\n]+)`)
	for range 25 {
		log, err := os.ReadFile(r.routerLog)
		if err != nil || ctx.Err() != nil {
			break
		}
		if match := entry.FindSubmatch(log); match != nil {
			return string(match[1])
		}
		time.Sleep(200 * time.Millisecond)
	}
	return ""
}
