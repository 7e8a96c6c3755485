package mysqlctl

import (
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/process"
)

// These have moved to package binlog.
type (
	Begun        = binlog.Begun
	Events       = binlog.Events
	Piece        = binlog.Piece
	Sent         = binlog.Sent
	Stream       = binlog.Stream
	Subscription = binlog.Subscription
)

// These have moved to package binlog.
var (
	DecodeSet     = binlog.DecodeSet
	Dial          = binlog.Dial
	ErrUnreadable = binlog.ErrUnreadable
	NewEvents     = binlog.NewEvents
	ReadLog       = binlog.ReadLog
	ReadLogHead   = binlog.ReadLogHead
)

// These have moved to package process.
type (
	Work = process.Work
)

// These have moved to package process.
var (
	WorkOf = process.WorkOf
)

// These have moved to package datadir.
var (
	MakeOpenDir     = datadir.MakeOpenDir
	PersistReadOnly = datadir.PersistReadOnly
)

// These have moved to package conn.
var (
	Answered = conn.Answered
)
