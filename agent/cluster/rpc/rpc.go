// Package rpc sends and serves the JSON requests between agents. It applies timeouts and size limits, and rejects a
// request that is made on behalf of another node. The messages are defined in package api, and the connections come
// from internal/wire.
package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// StatusTimeout limits a request to another agent while this agent collects the cluster's status.
const StatusTimeout = time.Second

// CoordinatorTimeout limits one request to the coordinator.
const CoordinatorTimeout = 10 * time.Second

// maxBody limits the size of a request, which can be large if it contains GTID sets.
const maxBody = 16 << 20

// Get returns a handler for a request without a body. The handler replies with the result of get as JSON.
func Get[T any](get func(context.Context) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		doc, err := get(r.Context())
		Reply(w, doc, err)
	}
}

// Post serves a request with a JSON body.
func Post[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&in); err != nil {
			http.Error(w, "read request: "+err.Error(), http.StatusBadRequest)
			return
		}
		out, err := do(r.Context(), in)
		Reply(w, out, err)
	}
}

// FromNode is like [Post], but rejects a request unless the node named in its body is the node that sent it.
func FromNode[In, Out any](node func(In) raftfsm.NodeID, do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		Post(func(ctx context.Context, in In) (out Out, err error) {
			if peer := wire.PeerName(r.TLS); peer != string(node(in)) {
				return out, fmt.Errorf("%s sent a request on behalf of %s", peer, node(in))
			}
			return do(ctx, in)
		})(w, r)
	}
}

// Reply writes doc as JSON, or err if that is not nil.
func Reply(w http.ResponseWriter, doc any, err error) {
	var own *coded.Error
	switch {
	case err == nil:
		api.WriteJSON(w, doc)
	case errors.As(err, &own):
		api.WriteError(w, err)
	case errors.Is(err, coordinator.ErrNotCoordinator):
		http.Error(w, err.Error(), http.StatusMisdirectedRequest)
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// Call posts the value in as JSON to another agent and returns the reply. It sends a GET request if in is nil.
func Call[Out any](ctx context.Context, client *http.Client, addr, path string, in any) (Out, error) {
	method := http.MethodPost
	if in == nil {
		method = http.MethodGet
	}
	out, err := api.Call[Out](ctx, client, method, "https://"+addr+path, in)
	failed, ok := errors.AsType[*api.StatusError](err)
	switch {
	case !ok:
		return out, err
	case failed.Status == http.StatusMisdirectedRequest:
		return out, fmt.Errorf("%w (%s)", coordinator.ErrNotCoordinator, addr)
	}
	return out, fmt.Errorf("%s%s: %w", addr, path, err)
}

// CallWithin is like [Call], with a timeout.
func CallWithin[Out any](ctx context.Context, timeout time.Duration, client *http.Client, addr, path string, in any) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return Call[Out](ctx, client, addr, path, in)
}

// FanOut calls ask for all targets concurrently, and returns the results in the order of the targets.
func FanOut[T, Result any](targets []T, ask func(T) Result) []Result {
	results := make([]Result, len(targets))
	var wg sync.WaitGroup
	for i, target := range targets {
		wg.Go(func() { results[i] = ask(target) })
	}
	wg.Wait()
	return results
}
