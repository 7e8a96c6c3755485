package observer

import (
	"errors"
	"reflect"
	"testing"

	"ha/agent/node/supervisor"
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
		c := raftfsm.ReplicaReport{IOErrno: tt.errno, IOError: tt.text, SQLError: "Error_code: 1062"}
		old := c.Decoded()
		classifyErrors(&raftfsm.Report{Replica: &c})
		if c.IOClass != tt.class || c.IODetail != tt.detail || c.SQLClass != raftfsm.ClassDataDiffer || c != old {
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
