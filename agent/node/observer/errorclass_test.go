package observer

import (
	"errors"
	"reflect"
	"testing"

	"ha/agent/node/supervisor"
	"ha/mysqlctl/flavor"
	"ha/raftfsm"
)

// An error has the same class whether this agent or an older one reports it.
func TestClassifyErrorsAgreesWithLegacyDecoder(t *testing.T) {
	for _, tt := range []struct {
		errno         int
		text          string
		class, detail raftfsm.ErrorClass
	}{
		{13114, "the source purged required binary logs", raftfsm.ClassRefused, raftfsm.ClassPurged},
		{1236, "das geht nicht", raftfsm.ClassRefused, raftfsm.ClassRefused},
		{1045, "Access denied", raftfsm.ClassLoginDenied, raftfsm.ClassLoginDenied},
		{1862, "Your password has expired", raftfsm.ClassLoginDenied, raftfsm.ClassPasswordExpired},
		{3118, "Access denied. Account is locked.", raftfsm.ClassOther, raftfsm.ClassAccountLocked},
		{2003, "Can't connect", raftfsm.ClassOther, raftfsm.ClassOther},
	} {
		c := raftfsm.ReplicaReport{IOErrno: tt.errno, IOError: tt.text}
		old := c.Decoded()
		classifyErrors(&raftfsm.Report{Replica: &c})
		if c.IOClass != tt.class || c.IODetail != tt.detail || c != old {
			t.Errorf("%d: %+v, decoded %+v", tt.errno, c, old)
		}
	}
	for _, tt := range []struct {
		state raftfsm.MysqldState
		err   error
		want  *raftfsm.StartError
	}{
		{raftfsm.MysqldDown, supervisor.StartFailed(errors.New("start mysqld: mysqld exited: unknown variable 'a=1'")),
			&raftfsm.StartError{Text: "unknown variable 'a=1'", Class: raftfsm.ClassUnknownOption, Subject: "a"}},
		{raftfsm.MysqldStarting, errors.New("no space left"), &raftfsm.StartError{Text: "no space left", Class: raftfsm.ClassDiskFull}},
		{raftfsm.MysqldStarting, supervisor.ErrExited, nil},
		{raftfsm.MysqldDown, errors.New("killed"), nil},
		{raftfsm.MysqldHung, supervisor.StartFailed(errors.New("timeout")), nil},
	} {
		r := raftfsm.Report{Mysqld: tt.state}
		supervisor.ReportError(&r, tt.err)
		classifyErrors(&r)
		old := (&raftfsm.Report{Mysqld: tt.state, MysqldErr: r.MysqldErr}).DecodedStartError()
		if !reflect.DeepEqual(r.StartError, tt.want) || !reflect.DeepEqual(old, tt.want) {
			t.Errorf("%s, %v: %+v, decoded %+v", tt.state, tt.err, r.StartError, old)
		}
	}
}

// Package flavor spells the classes itself, so each of its patterns is compared with the constant in raftfsm.
func TestEveryCauseIsAnErrorClass(t *testing.T) {
	for text, want := range map[string]raftfsm.ErrorClass{
		"unknown option '--a'": raftfsm.ClassUnknownOption, "ambiguous option": raftfsm.ClassBadOption,
		"Could not open required defaults file: /a": raftfsm.ClassNoDefaultsFile, "no space left": raftfsm.ClassDiskFull,
		"MY-010259": raftfsm.ClassDataInUse, "MY-010262": raftfsm.ClassPortInUse, "MY-010267": raftfsm.ClassSocket,
		"errno 13": raftfsm.ClassPermission, "errno 2": raftfsm.ClassNoFile, "MY-012956": raftfsm.ClassMemory,
		"MY-013171": raftfsm.ClassDataVersion, "keyring": raftfsm.ClassKeyring, "cannot open shared object": raftfsm.ClassNoLibrary,
		"deadline exceeded": raftfsm.ClassTimeout, "something else": raftfsm.ClassOther,
	} {
		e := raftfsm.StartError{Text: text}
		if classifyErrors(&raftfsm.Report{StartError: &e}); e.Class != want {
			t.Errorf("start error %q: %s, want %s", text, e.Class, want)
		}
	}
	for text, want := range map[string]raftfsm.ErrorClass{
		"1236 purged": raftfsm.ClassPurged, "more GTIDs than the source": raftfsm.ClassAheadOfSource, "1862": raftfsm.ClassPasswordExpired,
		"3118": raftfsm.ClassAccountLocked, "1040": raftfsm.ClassTooManyConnections, "2061": raftfsm.ClassTLS,
		"1045": raftfsm.ClassLoginDenied, "1129": raftfsm.ClassHostBlocked, "1153": raftfsm.ClassPacketSize,
		"errno 28": raftfsm.ClassDiskFull, "errno 2": raftfsm.ClassNoFile, "equal server ids": raftfsm.ClassDuplicateID,
		"13114": raftfsm.ClassRefused,
	} {
		c := raftfsm.ReplicaReport{IOError: text}
		if classifyErrors(&raftfsm.Report{Replica: &c}); c.IODetail != want {
			t.Errorf("receiver error %q: %s, want %s", text, c.IODetail, want)
		}
	}
	for text, want := range map[string]raftfsm.ErrorClass{
		"1032": raftfsm.ClassDataDiffer, "1677": raftfsm.ClassDefinitionDiffers, "1114": raftfsm.ClassDiskFull,
		"1205": raftfsm.ClassLockWait, "1273": raftfsm.ClassNoFeature,
	} {
		old := raftfsm.ReplicaReport{SQLError: text}
		if got := applierErrorClass(flavor.ReplicaError{Text: text}); got != want || old.Decoded().SQLClass != want {
			t.Errorf("applier error %q: %s, decoded %s, want %s", text, got, old.Decoded().SQLClass, want)
		}
	}
}

func TestApplierErrorIsClassifiedByItsNumber(t *testing.T) {
	for e, want := range map[flavor.ReplicaError]raftfsm.ErrorClass{
		{}: "",
		{Number: 1007, Text: "Error 'Can't create database 'a'; database exists' on query"}:                               raftfsm.ClassDataDiffer,
		{Number: 1205, Text: "Error 'Lock wait timeout exceeded' on query. Query: 'ALTER TABLE a AUTO_INCREMENT = 1062'"}: raftfsm.ClassLockWait,
	} {
		if got := applierErrorClass(e); got != want {
			t.Errorf("%v: %q, want %q", e, got, want)
		}
	}
}
