package commands

import (
	"testing"

	"ha/internal/api"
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
