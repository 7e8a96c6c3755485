package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/api"
	"ha/lab"
	"ha/lab/stage"
	"ha/lab/truth"
)

// watched is the cluster of a world as package truth sees it.
type watched map[string]*host

// watch fails the test at its end if a mysqld was killed without a listed reason, or if the status
// has said ok when that was not true.
func (w *world) watch(t *testing.T) {
	hosts := watched{}
	var logs []string
	for _, h := range w.hosts {
		hosts[h.name] = h
		logs = append(logs, filepath.Join(w.dir, h.name, "var/log/ha.log"))
	}
	truth.During(t, hosts)
	t.Cleanup(func() {
		if err := stage.CheckKills(logs); err != nil {
			t.Error(err)
		}
	})
}

// Status fails unless the status is ok: the exit code says so.
func (w watched) Status(ctx context.Context) (st api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := w["db2"].typed(ctx, "exec ha status -o json").Output()
	if err == nil {
		err = json.Unmarshal(out, &st)
	}
	return st, err
}

func (w watched) Root(node string) (*sql.DB, error) {
	return sql.Open("mysql", "root@unix(/proc/"+w[node].pid()+"/root/run/mysqld/mysqld.sock)/")
}

func (w watched) PIDs(node, kind string) []int { return lab.PIDsBeside(w[node].cmd.Process.Pid, kind) }
