package membership

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"ha/agent/component"
	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
)

type fixedCluster struct {
	component.Cluster
	state raftfsm.State
}

func (c fixedCluster) CachedState() raftfsm.State { return c.state }

func TestReplacedBinaryIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "mysqld")
	in := &Installation{
		Env: &component.Env{Config: &config.Config{Name: "n1", MySQL: config.MySQL{Mysqld: path}},
			Cluster: fixedCluster{state: raftfsm.State{Founder: "n2", Flavor: raftfsm.Flavor{Product: "MariaDB"}}}},
		Version: func(_ context.Context, mysqld string) (string, error) {
			version, err := os.ReadFile(mysqld)
			return string(version), err
		}}
	for _, step := range [][2]string{{"10.11.18-MariaDB", ""}, {"8.4.7", coded.CodeOtherFlavor}, {"11.8.9-MariaDB", ""}} {
		if err := os.WriteFile(path+".new", []byte(step[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil { // as a package manager does
			t.Fatal(err)
		}
		if err := in.Check(t.Context()); coded.CodeOf(err) != step[1] || in.refusal().Code != step[1] {
			t.Errorf("with %s installed: %v", step[0], err)
		}
	}
}
