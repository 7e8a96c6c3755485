package mysqlctl

import (
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/compare"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/process"
)

// These have moved to package binlog.
type (
	Begun        = binlog.Begun
	Events       = binlog.Events
	LogFile      = binlog.LogFile
	LogHead      = binlog.LogHead
	Piece        = binlog.Piece
	Sent         = binlog.Sent
	Stream       = binlog.Stream
	Subscription = binlog.Subscription
	Until        = binlog.Until
)

// These have moved to package binlog.
const (
	PackedSuffix = binlog.PackedSuffix
)

// These have moved to package binlog.
var (
	CreateLog     = binlog.CreateLog
	DecodeSet     = binlog.DecodeSet
	Dial          = binlog.Dial
	EncryptedLog  = binlog.EncryptedLog
	ErrLogGap     = binlog.ErrLogGap
	ErrPast       = binlog.ErrPast
	ErrUnreadable = binlog.ErrUnreadable
	LogSize       = binlog.LogSize
	NewEvents     = binlog.NewEvents
	OpenLog       = binlog.OpenLog
	OpenSyncedLog = binlog.OpenSyncedLog
	PackLog       = binlog.PackLog
	ReadLog       = binlog.ReadLog
	ReadLogEnd    = binlog.ReadLogEnd
	ReadLogHead   = binlog.ReadLogHead
	VerifyLog     = binlog.VerifyLog
)

// These have moved to package process.
type (
	Work = process.Work
)

// These have moved to package process.
var (
	KernelCanHangUp = process.KernelCanHangUp
	WorkOf          = process.WorkOf
)

// These have moved to package datadir.
var (
	CarryPersisted   = datadir.CarryPersisted
	Contents         = datadir.Contents
	MakeOpenDir      = datadir.MakeOpenDir
	MasterKeys       = datadir.MasterKeys
	PersistReadOnly  = datadir.PersistReadOnly
	RestorePersisted = datadir.RestorePersisted
)

// These have moved to package conn.
var (
	AccountRefused = conn.AccountRefused
	Answered       = conn.Answered
	Denied         = conn.Denied
	OpenDB         = conn.OpenDB
	Refused        = conn.Refused
)

// These have moved to package compare.
type (
	Bound  = compare.Bound
	Column = compare.Column
	Range  = compare.Range
	Reader = compare.Reader
	Sum    = compare.Sum
	Table  = compare.Table
)

// These have moved to package compare.
const (
	AccountSchema     = compare.AccountSchema
	DynamicPrivileges = compare.DynamicPrivileges
	LocalAccount      = compare.LocalAccount
	TimeZoneTables    = compare.TimeZoneTables
)
