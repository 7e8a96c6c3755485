package proxy

import (
	"context"
	"errors"
	"net"
	"testing"
)

func TestDialWithoutDNS(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	d := dialer{resolver: &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no DNS") }}}
	reaches := func(host string) bool {
		conn, err := d.dial(t.Context(), host+":"+port)
		return err == nil && conn.Close() == nil
	}
	if !reaches("localhost") || reaches("db1.invalid") {
		t.Fatal("only the name in /etc/hosts should resolve")
	}
	last, _ := d.last.Load("localhost:" + port)
	if d.last.Store("db1.invalid:"+port, last); !reaches("db1.invalid") {
		t.Error("the last address is not used")
	}
}
