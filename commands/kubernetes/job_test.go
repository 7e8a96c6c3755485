package kubernetes

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/raftnode"
)

func TestRunStopsWithoutProgress(t *testing.T) {
	for reasons, want := range map[int]int{1: coded.ExitTimeout, 2: coded.ExitTimeout, 1000: coded.ExitOK} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := (&Job{Release: Release{StallMinutes: 1}, out: io.Discard}).run(t.Context(), func(context.Context) error {
				if calls++; calls > 500 {
					return nil
				}
				return waiting{strconv.Itoa(calls % reasons), errors.New(time.Now().String())}
			})
			if coded.ExitCode(err) != want {
				t.Errorf("with %d reasons: %v", reasons, err)
			}
		})
	}
}

func TestOnlyTheCoordinatorProvesARemoval(t *testing.T) {
	for name, c := range map[string]struct {
		status api.Status
		aside  bool
	}{
		"removed":         {api.Status{Cluster: "c", Coordinator: "a", Source: "a"}, true},
		"a member":        {api.Status{Cluster: "c", Coordinator: "a", Source: "a", Nodes: []api.NodeStatus{{ID: "id"}}}, false},
		"no answer":       {api.Status{}, false},
		"an old copy":     {api.Status{Cluster: "c", Coordinator: "a", Source: "b"}, false},
		"another cluster": {api.Status{Cluster: "d", Coordinator: "a", Source: "a"}, false},
	} {
		cfg := config.Config{DataDir: t.TempDir(), MySQL: config.MySQL{DataDir: t.TempDir()}}
		err := errors.Join(os.WriteFile(filepath.Join(cfg.DataDir, raftnode.IDFile), []byte("id\n"), 0o600),
			os.WriteFile(filepath.Join(cfg.MySQL.DataDir, host.ClusterFile), []byte("c\n"), 0o600),
			(&Job{out: io.Discard}).forgetRemoval(&cfg, &c.status))
		if err != nil || fsutil.Exists(cfg.DataDir) == c.aside {
			t.Errorf("%s: %v, or the state is not where it belongs", name, err)
		}
	}
}

func TestTrialEnvironment(t *testing.T) {
	t.Setenv("HA_CFG_MYSQL_OPTIONS", `["--innodb_buffer_pool_size=64G","--innodb-log-file-size=4Gi","--typo=4"]`)
	t.Setenv("HA_CFG_HOOKS_ON_PROMOTE", "update-dns")
	config.HideCredentials()
	defer config.IgnoreEnvironment()
	got := slices.DeleteFunc(trialEnvironment(), func(v string) bool { return !strings.HasPrefix(v, config.EnvPrefix) })
	if !slices.Equal(got, []string{`HA_CFG_MYSQL_OPTIONS=["--innodb_buffer_pool_size=128M","--innodb-log-file-size=4Gi","--typo=4"]`}) {
		t.Error(got)
	}
}
