package unattended

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"ha/config"
	"ha/config/host"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/raftnode"
)

// SaveLogin stores the password of the agent's account. Its other copy is in the Raft store, which may be what crashes
// the agent.
func SaveLogin(runtimeDir string, id raftfsm.NodeID, password string) error {
	return inRuntimeDir(statefile.Login, runtimeDir, id).Write([]byte(password))
}

// login returns how the agent of this host logs in to its mysqld.
func login(cfg *config.Config) (mysqlctl.Config, error) {
	id, err := os.ReadFile(filepath.Join(cfg.DataDir, raftnode.IDFile))
	if err != nil {
		return mysqlctl.Config{}, err
	}
	password, found, err := inRuntimeDir(statefile.Login, cfg.RuntimeDir, raftfsm.NodeID(strings.TrimSpace(string(id)))).Read()
	if err == nil && !found {
		err = errors.New("no agent has managed it since this host was started")
	}
	run := host.StoredMysqldConfig(cfg)
	run.Account.Password = password
	return run, err
}
