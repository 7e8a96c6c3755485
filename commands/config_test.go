package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

func TestRenderStarted(t *testing.T) {
	st := api.Started{Running: true, Args: []string{"--defaults-file=/etc/mysql/my.cnf", "--sync-binlog=1"},
		Otherwise: []api.Otherwise{{Option: "sync_binlog", Configured: "0", Used: "1", Why: "acknowledged commits survive a power loss"}}}
	const want = `The mysqld of db1 is started with

  --defaults-file=/etc/mysql/my.cnf
  --sync-binlog=1

Options that ha overrides:

OPTION       CONFIGURED  USED  WHY
sync_binlog  0           1     acknowledged commits survive a power loss
`
	if got := renderStarted("db1", st); got != want {
		t.Errorf("%s", got)
	}
}

func TestSetConfigFromFile(t *testing.T) {
	const both = "acks = 2\n[notify]\nname = 'shop'"
	for name, tt := range map[string]struct {
		file, refused string
		dryRun        bool
		exit, changed int
		stored, says  string
	}{
		"both":                  {file: both, changed: 2, stored: "notify.name=shop acks=2"},
		"dry run":               {file: both, dryRun: true, changed: 2},
		"dry run of the policy": {file: "acks = 2", dryRun: true, changed: 1},
		"empty":                 {},
		"bad policy":            {file: "dead_after = '20s'\n" + both, exit: coded.ExitUsage},
		"a host refuses":        {file: both, refused: api.PathSettings, exit: coded.ExitRefused},
		"policy fails":          {file: both, refused: api.PathPolicy, exit: coded.ExitRefused, stored: "notify.name=shop", says: "run the command again"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(isolateEnv(t), "cluster.toml")
			if err := os.WriteFile(path, []byte(tt.file), 0o600); err != nil {
				t.Fatal(err)
			}
			var stored []string
			addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case api.PathSelf:
					rpc.Reply(w, api.Self{State: raftfsm.State{Cluster: "c", Policy: raftfsm.DefaultPolicy()}}, nil)
				case tt.refused:
					rpc.Reply(w, "", coded.Refused(coded.CodeMysqldConfig, "no"))
				default:
					var ask api.SetSettings
					err := json.NewDecoder(r.Body).Decode(&ask)
					if !ask.DryRun {
						stored = append(stored, ask.Set...)
					}
					rpc.Reply(w, api.Policy{Changed: make([]api.Change, len(ask.Set))}, err)
				}
			})
			var out bytes.Buffer
			exit := run(t.Context(), []string{"ha", "config", "set", "--file", path, "--addr", addr, "-o", "json", fmt.Sprint("--dry-run=", tt.dryRun)}, &out, &out)
			var doc configChange
			_ = json.Unmarshal(out.Bytes(), &doc) // stays empty after an error
			if exit != tt.exit || len(doc.Changed) != tt.changed || doc.DryRun != tt.dryRun || strings.Join(stored, " ") != tt.stored || !strings.Contains(out.String(), tt.says) {
				t.Errorf("exit code %d, stored %q: %s", exit, stored, &out)
			}
		})
	}
}
