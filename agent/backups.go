package agent

import (
	"net/http"
	"time"

	"ha/api"
	"ha/backup"
	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// newDonor makes what gives backups of this node's mysqld.
func (a *Agent) newDonor(s raftfsm.State) *backup.Donor {
	return &backup.Donor{Server: a.mysqldConfig(s.AgentPassword), Node: a.cfg.Name, Cluster: a.cluster, Version: a.version,
		StartTimeout: a.cfg.MySQL.StartTimeout, Self: a.selfAsDonor,
		Busy: a.noBackup, Log: a.log}
}

// selfAsDonor is where a replica on this host would find this node's mysqld, with the
// account that the node has on every server.
func (a *Agent) selfAsDonor() mysqlctl.Source {
	s := a.fsm.State()
	m, _ := s.Member(a.id)
	return mysqlctl.Source{Host: m.MySQLHost, Port: m.MySQLPort, User: m.ReplicationUser(), Password: m.ReplicationPassword}
}

// givesBackup says that a backup of this node's mysqld is being taken.
func (a *Agent) givesBackup() bool {
	d := a.donor.Load()
	return d != nil && d.Giving()
}

// noBackup says what forbids a backup now: a server gives one copy at a time.
func (a *Agent) noBackup() string {
	if why := a.noCopying(); why != "" {
		return why
	}
	return a.ownFitness(raftfsm.UseBackup).Text
}

// takeOverTime is how long an agent that has just been started has to take its mysqld
// over before a copy is refused.
const takeOverTime = 5 * time.Second

// noCopying says what forbids any copy now. An agent that has just been started ends the
// sessions of an earlier one as it takes mysqld over, and would take those of a copy for
// some of them: that is waited for.
func (a *Agent) noCopying() string {
	for end := time.Now().Add(takeOverTime); ; time.Sleep(20 * time.Millisecond) {
		why, starting := a.noCopyNow()
		if !starting || time.Now().After(end) {
			return why
		}
	}
}

// noCopyNow is why nothing is copied in this moment; starting: that may be over soon.
func (a *Agent) noCopyNow() (why string, starting bool) {
	n := a.node.Load()
	if n == nil {
		return "its agent is starting", true
	}
	switch r := (*n).Report(); {
	case r.Rebuild != nil && !r.Rebuild.Done && r.Rebuild.Err == "": // its data are being replaced
		return "it is being rebuilt", false
	case r.Mysqld != raftfsm.MysqldRunning:
		return "its mysqld is " + string(r.Mysqld), true
	}
	return "", false
}

// errNoDonor answers who asks a node without a mysqld, or too early.
var errNoDonor = coded.Busy("this agent has no mysqld, or is starting").WithHint("take another donor with --from")

// giveBackup gives a backup of the own mysqld.
func (a *Agent) giveBackup(w http.ResponseWriter, r *http.Request) {
	if d := a.donor.Load(); d != nil {
		d.ServeHTTP(w, r)
		return
	}
	api.WriteError(w, errNoDonor)
}
