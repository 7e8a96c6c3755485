package agent

import (
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/agent/node"
	"ha/backup"
	"ha/coded"
	"ha/config"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// agentAccount is the agents' own MySQL account, local on each server.
const agentAccount = "ha_agent"

// newNode makes the node side. For a witness it has no mysqld.
func (a *Agent) newNode(s raftfsm.State) (nodeSide, error) {
	c := node.Config{ID: a.id, Version: a.version, DataDir: a.cfg.DataDir, RuntimeDir: a.cfg.RuntimeDir,
		StartTimeout: a.cfg.MySQL.StartTimeout, Cluster: a.cluster, LastIndex: a.raft.LastIndex, Problems: a.problems, Send: a.sendReport, Step: a.Step, Clock: a.env.clock, Log: a.log}
	var admin *mysqlctl.Server
	if !a.cfg.Witness {
		server := a.newServer(s.AgentPassword)
		c.Mysqld, c.MysqlDir, admin = server, a.cfg.MySQL.DataDir, server.admin
		if err := a.openAcks(&c, admin); err != nil {
			return nil, err
		}
		a.trust.Store(&trust{a: a, md: c.Mysqld, admin: admin})
		if admin != nil {
			a.openArchive(&c, admin)
			a.openPurger(admin)
		}
		a.hookEngines(&c, admin)
		c.Giving = a.givesBackup
		c.Scratch = func(dir string) node.Mysqld {
			return verified{a.env.mysqld(a.scratchConfig(dir, s.AgentPassword)), a}
		}
	}
	if err := a.openLog(&c); err != nil {
		return nil, err
	}
	c.HandsOff = a.handsOff
	a.hookKills(&c)
	a.hookVIP(&c)
	c.HangUp = a.hangUp
	a.hookRole(&c)
	hookOpen(&c, &a.open)
	a.hookAddresses(&c)
	if admin != nil {
		a.hookVariables(&c, admin)
		a.hookCompression(&c, admin)
	}
	n, err := node.New(c)
	if err != nil {
		return nil, coded.Failed("node: %w", err)
	}
	return n, nil
}

// handsOff says that a person has this node.
func (a *Agent) handsOff() bool {
	s := a.fsm.State()
	return s.HandsOff(a.id)
}

func (a *Agent) mysqldConfig(password string) mysqlctl.Config {
	return mysqldOf(&a.cfg, a.serverID(), password)
}

// mysqldOf is how this node's server is run.
func mysqldOf(c *config.Config, serverID uint32, password string) mysqlctl.Config {
	m := c.MySQL
	if len(c.VIPs)+len(c.Addresses) > 0 { // they are not on this host when it starts
		m.Host = "*"
	}
	return withInheritance(c, mysqlctl.Config{Mysqld: m.Mysqld, DataDir: m.DataDir, Socket: m.Placed(m.Socket), PidFile: m.Placed(m.PidFile), LogFile: m.LogFile,
		Host: m.Host, Port: m.Port, ServerID: serverID, ServerIDFound: m.ServerID == 0, User: m.User, DefaultsFile: m.DefaultsFile, Options: m.Options,
		Account: mysqlctl.Account{User: agentAccount, Password: password}, Delay: c.Delay, Patient: m.Found.StartTimeout})
}

// scratchConfig is of a throw-away server that nobody but its agent can reach.
func (a *Agent) scratchConfig(dir, password string) mysqlctl.Config {
	c := a.mysqldConfig(password)
	c.DataDir, c.Host, c.Port = dir, "", 0
	c.Socket, c.PidFile = backup.PrivateSocket(c.Socket, ".scratch"), c.PidFile+".scratch"
	return c.WithOptions(slices.Concat(mysqlctl.InsideOptions(dir), backup.ThrowawayOptions, backup.RecipientOptions)...)
}

func (a *Agent) serverID() uint32 { return serverIDOf(&a.cfg, string(a.id)) }

// serverIDOf is the configured server_id, or one made from the node id, which is
// random: two that are equal in one cluster are as good as impossible.
func serverIDOf(c *config.Config, node string) uint32 {
	if c.MySQL.ServerID != 0 {
		return c.MySQL.ServerID
	}
	return crc32.ChecksumIEEE([]byte(node)) | 1
}

// keepMark names the cluster in mysqld's data dir, also after the directory was
// replaced by a copy. It is written once there is a server in it.
func (a *Agent) keepMark() {
	dir := a.cfg.MySQL.DataDir
	path := filepath.Join(dir, markFile)
	if b, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(b)) == a.cluster() {
		return
	}
	if n := a.node.Load(); n == nil || (*n).Report().Mysqld != raftfsm.MysqldRunning {
		return
	}
	if err := os.WriteFile(path, []byte(a.cluster()+"\n"), 0o644); err != nil { //nolint:gosec // no secret; people may read it
		a.log.Warn("cluster not named in the data dir", "path", path, "err", err)
		return
	}
	_ = os.Remove(filepath.Join(dir, backup.RestoredFile)) // they are this cluster's now, and found no other
}

// keepReadOnlyPersisted restores the persisted super_read_only of a running server: RESET PERSIST removes
// it, and an earlier release did not write it.
func (a *Agent) keepReadOnlyPersisted() error {
	if n := a.node.Load(); n == nil || (*n).Report().Mysqld != raftfsm.MysqldRunning || a.handsOff() || a.isRemoved() {
		return nil
	}
	return mysqlctl.PersistReadOnly(a.cfg.MySQL.DataDir)
}

// markEvery is how often the file is looked at.
const markEvery = 2 * time.Second
