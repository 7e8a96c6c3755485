package verify

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"ha/api"
	"ha/api/stream"
	"ha/internal/wait"
	"ha/mysqlctl"
)

// maxQuestion bounds a request: GTID sets can be long.
const maxQuestion = 16 << 20

// Notes serves a stream of JSON documents, one a line. do ends when nobody listens.
func Notes[In, Out any](do func(ctx context.Context, in In, say func(Out))) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxQuestion)).Decode(&in); err != nil {
			http.Error(w, "read request: "+err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		out := stream.NewOutlet(ctx, w, 0)
		var mu sync.Mutex
		// Whoever listens gives up when nothing comes, and a large table without a key is read in one
		// statement. Between documents an empty line means nothing.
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

// Data answers api.PathData. open gives the server to be read, and what to call after.
func Data(open func(ctx context.Context) (*mysqlctl.Server, func(), error)) http.HandlerFunc {
	return Notes(func(ctx context.Context, q api.AskData, say func(api.DataNote)) {
		own, free, err := open(ctx)
		if err == nil {
			defer free()
			var note api.DataNote
			if note, err = answer(ctx, own, q, func() { say(api.DataNote{Ready: true}) }); err == nil {
				say(note)
				return
			}
		}
		e := stream.ErrorNote(err)
		say(api.DataNote{Error: &e})
	})
}
