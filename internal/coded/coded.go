// Package coded provides an error with an exit code, a stable HA- code and a hint. constants.go lists the HA- codes.
// Their explanations and advice are in package codes.
package coded

import (
	"errors"
	"fmt"
)

// Exit codes of the command line. Scripts depend on them, so the list is append-only.
const (
	ExitOK          = 0   // succeeded, or nothing to do
	ExitFailed      = 1   // the operation failed
	ExitUsage       = 2   // the command line or the configuration is wrong
	ExitRefused     = 3   // the operation was refused because it would put data at risk
	ExitNoQuorum    = 4   // no majority of agents
	ExitTimeout     = 5   // timed out; the outcome is unknown
	ExitUnreachable = 6   // no agent answers at any known address
	ExitDegraded    = 7   // ha status: the cluster is degraded
	ExitNoPrimary   = 8   // ha status: no writable primary
	ExitBusy        = 9   // blocked by another operation or lease
	ExitInterrupted = 130 // interrupted by Ctrl-C
)

// Error is an error for an operator or a script to act on. Msg describes the problem,
// Hint suggests a fix, and Code is the stable HA- code.
type Error struct {
	Exit int    `json:"code"` // the exit code; the JSON names are those of the first release
	Code string `json:"word,omitempty"`
	Msg  string `json:"msg"`
	Hint string `json:"hint,omitempty"`
	Err  error  `json:"-"` // the cause; Error includes its text
}

func (e *Error) Error() string {
	s := e.Msg
	if e.Err != nil {
		if s != "" {
			s += ": "
		}
		s += e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ExitCode returns the process exit code for this error.
func (e *Error) ExitCode() int { return e.Exit }

// WithHint returns a copy of the error with a hint.
func (e *Error) WithHint(format string, args ...any) *Error {
	f := *e
	f.Hint = fmt.Sprintf(format, args...)
	return &f
}

// Errorf returns an error with an exit code. A %w in the format wraps the cause.
func Errorf(code int, format string, args ...any) *Error {
	// Msg stays empty, because err already contains the whole formatted text.
	err := fmt.Errorf(format, args...)
	return &Error{Exit: code, Err: err}
}

// Failed returns an error with exit code 1.
func Failed(format string, args ...any) *Error { return Errorf(ExitFailed, format, args...) }

// Usage returns an error for an invalid command line or configuration.
func Usage(format string, args ...any) *Error { return Errorf(ExitUsage, format, args...) }

// Refused returns an error for an unsafe or forbidden operation. The argument word is its HA- code.
func Refused(word, format string, args ...any) *Error {
	e := Errorf(ExitRefused, format, args...)
	e.Code = word
	return e
}

// NoQuorum returns an error for an operation that lacks a majority of agents.
func NoQuorum(format string, args ...any) *Error { return Errorf(ExitNoQuorum, format, args...) }

// Timeout returns an error for an operation whose outcome is unknown.
func Timeout(format string, args ...any) *Error { return Errorf(ExitTimeout, format, args...) }

// Unreachable returns an error for agents that do not respond.
func Unreachable(format string, args ...any) *Error { return Errorf(ExitUnreachable, format, args...) }

// Busy returns an error for an operation blocked by another operation or lease.
func Busy(format string, args ...any) *Error { return Errorf(ExitBusy, format, args...) }

// Coded returns an error with exit code 1. The argument word is its HA- code.
func Coded(word, format string, args ...any) *Error {
	e := Errorf(ExitFailed, format, args...)
	e.Code = word
	return e
}

// CodeOf returns the first HA- code in err's chain, or "".
func CodeOf(err error) string {
	var e *Error
	for errors.As(err, &e) {
		if e.Code != "" {
			return e.Code
		}
		err = e.Err
	}
	return ""
}

// ExitCode returns the first exit code in err's chain, 1 if there is none, and 0 for nil.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	var coded interface{ ExitCode() int }
	if errors.As(err, &coded) {
		return coded.ExitCode()
	}
	return ExitFailed
}

// From converts err to the form that is sent to another process: its exit code, full message, HA- code and hint.
func From(err error) Error {
	e := Error{Exit: ExitCode(err), Msg: err.Error()}
	if own, ok := errors.AsType[*Error](err); ok {
		e.Code, e.Hint = own.Code, own.Hint
	}
	return e
}
