package api

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"ha/internal/coded"
)

func TestCallTellsFailuresApart(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /echo", func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	mux.HandleFunc("/busy", func(w http.ResponseWriter, _ *http.Request) { WriteError(w, coded.Busy("not now")) })
	mux.HandleFunc("/broken", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "404 rows", http.StatusInternalServerError)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	call := func(path string) (int, error) {
		return Call[int](t.Context(), server.Client(), http.MethodPost, server.URL+path, 7)
	}

	if got, err := call("/echo"); got != 7 || err != nil {
		t.Errorf("a reply: %d, %v", got, err)
	}
	if _, err := call("/busy"); !IsOwnError(err) || coded.ExitCode(err) != coded.ExitBusy {
		t.Errorf("the agent's own error: %v", err)
	}
	if _, err := call("/broken"); !IsStatusError(err) || errors.Is(err, ErrUnknownPath) {
		t.Errorf("the status 500: %v", err)
	}
	if _, err := call("/other"); !errors.Is(err, ErrUnknownPath) {
		t.Errorf("the status 404: %v", err)
	}
	server.Close()
	if _, err := call("/echo"); err == nil || IsOwnError(err) || IsStatusError(err) {
		t.Errorf("no answer: %v", err)
	}
}
