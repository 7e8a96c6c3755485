//go:build !linux

package proxy

import (
	"errors"
	"syscall"
	"time"
)

// The client commands are built for other systems too, where [New] fails.

var errNeedsLinux = errors.New("the router needs Linux")

type (
	hangups  struct{}
	socketIO struct{}
)

func watchHangups() (*hangups, error)                          { return nil, errNeedsLinux }
func (*hangups) watch(syscall.RawConn, func()) (func(), error) { return nil, errNeedsLinux }
func (*hangups) close()                                        {}
func (*socket) limitSilence(time.Duration)                     {}
func (*socket) hungUp() bool                                   { return false }
