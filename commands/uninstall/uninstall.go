// Package uninstall hands a host's mysqld back to its own systemd unit. It implements `ha uninstall`. Start at
// uninstall.go; plan.go has the checks and steps.go the changes. The agent's part is in agent/departure.
//
// Replicas are removed from the cluster one by one and stay read-only. The primary leaves only as the last member, so
// no agent is left that could promote a second server. Every step can be repeated, and a journal counts the finished ones.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/raftfsm"
	"ha/xtra"
)

// retiredSuffix is appended to the name of the configuration file, so that no agent starts by accident.
const retiredSuffix = ".uninstalled"

// journal holds all that the steps need once the agent has stopped.
type journal struct {
	api.Departure
	Node    raftfsm.NodeID   `json:"node"`
	Primary raftfsm.Member   `json:"primary"`
	Others  []raftfsm.Member `json:"others"`
	Unit    string           `json:"unit"`
	MyCnf   string           `json:"my_cnf"`
	File    string           `json:"file"` // the option file to write
	Socket  string           `json:"socket"`
	// Copies maps the certificates that mysqld goes on using to their new paths.
	Copies map[string]string `json:"copies"`
	Done   int               `json:"done"` // the number of finished steps
	// LoggedIn says that the agent's account has worked on the restarted server.
	LoggedIn bool `json:"logged_in"`
}

// Uninstall is the removal of ha from one host.
type Uninstall struct {
	journal
	cfg     config.Config
	path    string // of the configuration
	retired bool
	resumes bool // the plan comes from the journal

	readOnlyInMyCnf bool
	archived        string // says how far the stored binary logs reach
}

// Open reads the configuration at path, and the journal of an interrupted run.
func Open(path string) (u *Uninstall, err error) {
	u = &Uninstall{path: path, retired: !fsutil.MayExist(path) && fsutil.Exists(path+retiredSuffix)}
	if u.retired {
		path += retiredSuffix
	}
	u.cfg, err = config.LoadWithEnvironment(path)
	if err != nil {
		return nil, err
	}
	u.cfg.SetDefaults()
	u.journal, _, err = statefile.ReadJSON[journal](statefile.Uninstall.In(u.cfg.DataDir))
	if errors.Is(err, statefile.ErrDamaged) {
		return nil, coded.Failed("%w", err)
	}
	if err != nil {
		return nil, coded.Failed("read %s: %w", u.journalPath(), err).WithHint("run the command as root")
	}
	return u, nil
}

// Finished reports whether an earlier run has done everything.
func (u *Uninstall) Finished() bool { return u.retired && u.Node == "" }

func (u *Uninstall) journalPath() string {
	return filepath.Join(u.cfg.DataDir, statefile.Uninstall.Name)
}

func (u *Uninstall) isPrimary() bool { return u.Node == u.Primary.ID }

// Run carries out the remaining steps of the plan.
func (u *Uninstall) Run(ctx context.Context, progress func(string)) error {
	if !u.resumes && u.isPrimary() {
		u.archived = awaitArchive(ctx, u.self, progress)
	}
	if !u.resumes { // the cluster may have changed while the operator read the plan
		if err := u.inspect(ctx, false); err != nil {
			return err
		}
		if err := u.CheckTurn(); err != nil {
			return err
		}
	}
	for steps := u.steps(); u.Done < len(steps); u.Done++ {
		progress(fmt.Sprintf("step %d of %d", u.Done+1, len(steps)))
		err := u.save()
		if err == nil {
			err = steps[u.Done].do(ctx)
		}
		if e, ok := errors.AsType[*coded.Error](err); ok && e.Hint != "" {
			return err
		} else if err != nil {
			return coded.Failed("step %d: %w", u.Done+1, err).WithHint("remove the cause and run `ha uninstall` again, which continues with this step")
		}
		syscall.Sync() // neither systemctl nor MariaDB's CHANGE MASTER syncs its files
	}
	err := os.Remove(u.journalPath())
	_ = os.Remove(u.cfg.DataDir) // only if it is empty
	return err
}

func (u *Uninstall) save() error {
	return statefile.Uninstall.In(u.cfg.DataDir).WriteJSON(u.journal)
}

// Steps describes the steps on this host.
func (u *Uninstall) Steps() (lines []string) {
	for i, s := range u.steps() {
		if i < u.Done {
			s.text = "(done) " + s.text
		}
		lines = append(lines, s.text)
	}
	return lines
}

// Effects tells the operator what changes for the applications.
func (u *Uninstall) Effects() string {
	text := "Point the applications at " + u.primaryAddress() + " (" + u.Primary.Name + "): routers, virtual IPs and health checks end with the last agent.\n" +
		"So do failover and scheduled backups, and replication becomes asynchronous. Existing backups and set-aside data stay.\n"
	if err := u.CheckTurn(); err != nil {
		text += "Not yet: " + err.Error() + ".\n"
	}
	return text + u.warnings()
}

// warnings returns what the operator has to correct by hand.
func (u *Uninstall) warnings() (text string) {
	if len(u.IdleAccounts) > 0 {
		text = "warning: replicas that have left do not replicate from this primary. Their accounts: " + strings.Join(u.IdleAccounts, ", ") + "\n" +
			"  Run this on each server whose SHOW REPLICA STATUS has one of them (see docs/guides/uninstall.md):\n    " + u.Redirect + "\n" +
			"  If it has a replication-ca.pem, first replace that with this server's CA certificate.\n"
	}
	if u.isPrimary() && slices.ContainsFunc(u.Options, isReadOnly) {
		text += "warning: my.cnf sets read_only, which " + u.File + " overrides. Afterwards, remove it from both.\n"
	}
	return text
}

// Result describes the host after Run, and what is left to do.
func (u *Uninstall) Result() string {
	text := "done: " + u.cfg.Name + " runs without ha, and the package can be removed\n"
	kept, _ := filepath.Glob(filepath.Join(u.cfg.DataDir, "*"))
	kept = append(kept, xtra.Place{DataDir: u.cfg.MySQL.DataDir}.OldDirs()...)
	if len(kept) > 0 {
		text += "kept, because they may hold data or your own files: " + strings.Join(kept, ", ") + "\n"
	}
	if u.isPrimary() {
		return text + "the primary is at " + u.primaryAddress() + "\n" + u.archived + u.warnings()
	}
	return text + "next: run `ha uninstall` on " + strings.Join(append(u.otherReplicas(), u.Primary.Name), ", then on ") + "\n"
}
