package verify

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
)

// maxRequestSize limits the size of a request. GTID sets can be long.
const maxRequestSize = 16 << 20

// Notes returns an HTTP handler that runs the function do and streams each value that do sends as a line of JSON.
// The context of do is canceled if the client disconnects.
func Notes[In, Out any](do func(ctx context.Context, in In, send func(Out))) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestSize)).Decode(&in); err != nil {
			http.Error(w, "read request: "+err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		out := stream.NewWriter(ctx, w, 0)
		var mu sync.Mutex
		// Send empty lines as a keepalive: the client gives up on an idle stream, and a large table
		// without a key is read in one long statement.
		defer wait.Every(stream.Stall/6, func() {
			mu.Lock()
			defer mu.Unlock()
			if _, err := out.Write([]byte("\n")); err != nil || out.Flush() != nil {
				cancel()
			}
		})()
		do(ctx, in, func(note Out) {
			mu.Lock()
			defer mu.Unlock()
			if json.NewEncoder(out).Encode(note) != nil || out.Flush() != nil {
				cancel()
			}
		})
	}
}

// Data serves api.PathData. open returns the server to read and a function that releases it.
// summed is called after each request for a checksum of rows.
func Data(open func(ctx context.Context) (*mysqlctl.Server, func(), error), summed func()) http.HandlerFunc {
	return Notes(func(ctx context.Context, q api.AskData, send func(api.DataNote)) {
		if q.Table != nil {
			defer summed()
		}
		own, free, err := open(ctx)
		if err == nil {
			defer free()
			var note api.DataNote
			if note, err = answer(ctx, own, q, func() { send(api.DataNote{Ready: true}) }); err == nil {
				send(note)
				return
			}
		}
		e := coded.From(err)
		send(api.DataNote{Error: &e})
	})
}
