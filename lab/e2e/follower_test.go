package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/lab/load"
)

// A follower never acknowledges or is promoted, and keeps its delay and filters through a failover
// and a rebuild.
func TestFollower(t *testing.T) {
	e := newE2E(t, "127.0.121.0")
	st := e.healthy()
	follower := "n3" // n1 bootstrapped the cluster and has no join list
	if st.Primary == follower {
		follower = "n2"
	}
	file := filepath.Join(e.NodeDir(follower), "ha.toml")
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, append([]byte("role = \"follower\"\ndelay = \"2s\"\n"), text...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	e.kill(follower, sandbox.KillAgent)
	e.start(follower)
	db := e.root(follower)
	serves := func() {
		t.Helper()
		e.eventually(time.Minute, follower+" follows late, and does not acknowledge", func() (bool, string) {
			var n api.NodeStatus
			for _, n = range e.status().Nodes {
				if n.Name == follower {
					break
				}
			}
			delay := "?" // unknown during the rebuild
			if channels, _ := load.Table(t.Context(), db, "SHOW REPLICA STATUS"); len(channels) > 0 {
				delay = channels[0]["SQL_Delay"]
			}
			return n.Role == "follower" && !n.Acker && !n.Attached && delay == "2" && n.LagSeconds != nil, n.Role + ", late by " + delay + " s"
		})
	}
	serves()
	for _, i := range e.healthy().Issues {
		if i.Node == follower {
			t.Errorf("what it is for counts as an issue: %+v", i)
		}
	}

	before, at := e.healthy(), time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	if first := e.takenOver(before.Primary, at, 20*time.Second); first.Server == follower {
		t.Errorf("the follower took over")
	}
	e.healthy()
	serves()
	if code, said := e.try("switchover", "--to", follower); code != 3 {
		t.Errorf("a switchover to it ended with %d: %s", code, said)
	}

	e.ha("rebuild", "--node", follower, "--from", "best")
	serves()
	e.check()
}
