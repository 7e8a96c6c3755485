package backups

import (
	"testing"

	"ha/agent/component"
	"ha/config"
	"ha/raftfsm"
)

type clusterWithoutSettings struct{ component.Cluster }

func (clusterWithoutSettings) CachedState() raftfsm.State { return raftfsm.State{} }

func TestArchiveThatIsNotOpenHoldsAllLogs(t *testing.T) {
	svc := New(&component.Env{Config: &config.Config{Archive: config.Archive{Dir: t.TempDir()}}, Cluster: clusterWithoutSettings{}}, nil, nil, nil, nil)
	if got := svc.Holders(); len(got) != 1 || !got[0].Archive || !got[0].Has.IsEmpty() {
		t.Errorf("%+v", got)
	}
}
