package stream

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"

	"ha/api"
	"ha/internal/coded"
)

// Dial returns a connection that the agent at addr relays with [Relay]. ctx limits only the time to connect.
func Dial(ctx context.Context, client *http.Client, addr, path string) (net.Conn, error) {
	near, far := net.Pipe()
	open, cancel := context.WithCancel(context.WithoutCancel(ctx))
	end := func() {
		cancel()
		_ = far.Close()
	}
	defer context.AfterFunc(ctx, end)()
	post, err := http.NewRequestWithContext(open, http.MethodPost, "https://"+addr+path, io.NopCloser(far))
	var resp *http.Response
	if err == nil {
		post.ContentLength, post.Close = -1, true
		resp, err = api.Do(client, post)
	}
	if err != nil {
		_ = near.Close()
		end()
		if api.IsStatusError(err) {
			return nil, coded.Failed("the agent at %s does not relay connections: %w", addr, err)
		}
		return nil, err
	}
	go func() {
		_, _ = io.Copy(far, resp.Body)
		end()
		_ = resp.Body.Close()
	}()
	return near, nil
}

// Relay connects a request from [Dial] to conn until either side ends, and closes conn.
func Relay(w http.ResponseWriter, r *http.Request, conn net.Conn) {
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex() // HTTP/2 does not need it
	_ = control.SetReadDeadline(time.Time{})
	defer context.AfterFunc(r.Context(), func() { _ = conn.Close() })()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(conn, r.Body)
		_ = conn.Close()
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buf)
		_ = control.SetWriteDeadline(time.Now().Add(Stall))
		if _, failed := w.Write(buf[:n]); failed != nil || control.Flush() != nil || err != nil {
			break
		}
		_ = control.SetWriteDeadline(time.Time{})
	}
	_ = conn.Close()
	_ = control.SetReadDeadline(time.Now()) // ends the read of the request
	<-done
}
