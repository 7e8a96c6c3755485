// This file sends a request to an agent, and carries errors in both directions.

package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"ha/internal/coded"
	"ha/internal/wire"
)

// Size limits in bytes. A response can be large if it contains GTID sets.
const (
	maxResponseSize = 16 << 20
	maxErrorSize    = 64 << 10
	maxErrorText    = 1024
)

// ErrUnknownPath matches the error for the status 404: the agent does not have the requested path.
var ErrUnknownPath = errors.New("the agent runs another release of ha, which does not support this request")

// StatusError is a response with another status than 200, and without an error of the agent's own.
type StatusError struct {
	Status int
	Text   string
}

func (e *StatusError) Error() string {
	if e.Status == http.StatusNotFound {
		return fmt.Sprintf("HTTP status %d: %v", e.Status, ErrUnknownPath)
	}
	return fmt.Sprintf("HTTP status %d: %s", e.Status, e.Text)
}

// Is makes the status 404 match [ErrUnknownPath].
func (e *StatusError) Is(target error) bool {
	return target == ErrUnknownPath && e.Status == http.StatusNotFound
}

// Do sends a request to an agent, and returns the response if its status is 200. Otherwise the error is the agent's own
// [*coded.Error], a [*StatusError], or the reason why the agent has not answered.
func Do(client *http.Client, req *http.Request) (*http.Response, error) {
	resp, err := client.Do(req)
	if err != nil {
		return nil, wire.ClassifyDialError(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorSize)) // the status says enough without it
	if own := ReadError(text); own != nil {
		return nil, own
	}
	text = text[:min(len(text), maxErrorText)]
	return nil, &StatusError{Status: resp.StatusCode, Text: string(bytes.TrimSpace(text))}
}

// Send is like [Do] for a request with in as its JSON body. A GET request has no body.
func Send(ctx context.Context, client *http.Client, method, url string, in any) (*http.Response, error) {
	var body io.Reader
	if method != http.MethodGet {
		text, err := json.Marshal(in)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		body = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	return Do(client, req)
}

// Call is like [Send], and decodes the JSON response.
func Call[Out any](ctx context.Context, client *http.Client, method, url string, in any) (out Out, err error) {
	resp, err := Send(ctx, client, method, url, in)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if err == nil {
		err = json.Unmarshal(text, &out)
	}
	if err != nil {
		return out, fmt.Errorf("read the reply from %s: %w", url, err)
	}
	return out, nil
}

// IsOwnError reports whether an error from [Do] is the agent's own.
func IsOwnError(err error) bool {
	_, own := errors.AsType[*coded.Error](err)
	return own
}

// IsStatusError reports whether an error from [Do] is a [*StatusError].
func IsStatusError(err error) bool {
	_, is := errors.AsType[*StatusError](err)
	return is
}

// WriteJSON answers a request with a document.
func WriteJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	// A write error means that the client has disconnected.
	_ = json.NewEncoder(w).Encode(v)
}

// WriteError writes err as the HTTP response, in a form from which [Client] restores its exit code, HA- code and hint.
func WriteError(w http.ResponseWriter, err error) {
	e := coded.From(err)
	status := http.StatusInternalServerError
	switch e.Exit {
	case coded.ExitUsage:
		status = http.StatusBadRequest
	case coded.ExitRefused, coded.ExitBusy:
		status = http.StatusConflict
	case coded.ExitNoQuorum, coded.ExitUnreachable, coded.ExitNoPrimary:
		status = http.StatusServiceUnavailable
	case coded.ExitTimeout:
		status = http.StatusGatewayTimeout
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(e)
}

// ReadError decodes an error written by [WriteError]. It returns nil for any other body.
func ReadError(body []byte) *coded.Error {
	var e coded.Error
	if json.Unmarshal(body, &e) == nil && e.Exit != 0 && e.Msg != "" {
		return &e
	}
	return nil
}
