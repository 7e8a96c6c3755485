package backups

import (
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/component"
	"ha/backup"
	"ha/config/settings"
	"ha/raftfsm"
)

// changingCluster gets a shared record when changed is closed.
type changingCluster struct {
	component.Cluster
	key     string
	changed chan struct{}
}

func (c changingCluster) Watch() (raftfsm.State, <-chan struct{}) {
	select {
	case <-c.changed:
		return raftfsm.State{SharedRecords: []raftfsm.SharedRecord{{Key: c.key, Text: "new"}}}, nil
	default:
		return raftfsm.State{}, c.changed
	}
}

func TestOnlyNewSettingsAreRecordedEarly(t *testing.T) {
	for key, early := range map[string]bool{settings.Key(settings.Hosts): true, "notify": false} {
		synctest.Test(t, func(t *testing.T) {
			c, began := changingCluster{key: key, changed: make(chan struct{})}, time.Now()
			time.AfterFunc(time.Second, func() { close(c.changed) })
			j := job{Env: &component.Env{Cluster: c}}
			j.awaitNextRecord(t.Context(), new(raftfsm.State))
			if took := time.Since(began); took < time.Second || early != (took < backup.RecordEvery/2) {
				t.Errorf("%s: the next record is written after %v", key, took)
			}
		})
	}
}
