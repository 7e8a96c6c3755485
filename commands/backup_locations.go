// This file finds the stores that a command is about: in its arguments, the host's configuration and the cluster's settings.

package commands

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/locate"
	"ha/backup"
	"ha/backup/s3"
	"ha/config"
	"ha/config/host"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// runningCluster is a cluster of which an agent has answered.
type runningCluster struct {
	locate.Cluster
	addr   string
	state  raftfsm.State
	cutOff bool // the agent knows no coordinator
}

func findRunning(c *cli.Context) (r runningCluster, err error) {
	r.Cluster, err = findCluster(c)
	if err != nil {
		return r, err
	}
	client, err := r.Client()
	if err != nil {
		return r, err
	}
	defer client.HTTP.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(c.Context, cmp.Or(c.Duration("timeout"), locate.DefaultTimeout))
	defer cancel()
	var self api.Self
	r.addr, err = client.Get(ctx, api.PathSelf, &self)
	if err == nil && self.State.Cluster == "" {
		err = coded.Busy("the agent at %s has not joined a cluster yet", r.addr).WithHint("`ha status` shows what it waits for")
	}
	if err != nil {
		return r, err
	}
	r.state, r.cutOff = newestState(ctx, client.HTTP, &self), self.Leader == ""
	return r, nil
}

// newestState returns the coordinator's copy of an agent's state if it can be reached, because the agent's may lack
// the change that the last command made.
func newestState(ctx context.Context, client *http.Client, self *api.Self) raftfsm.State {
	if m, ok := self.State.Member(self.Leader); ok && m.ID != self.Node {
		leader, err := rpc.CallWithin[api.Self](ctx, rpc.StatusTimeout, client, m.Address, api.PathSelf, nil)
		if err == nil && leader.Node == m.ID && leader.Leader == m.ID {
			return leader.State
		}
	}
	return self.State
}

// backupSetup is what a host and its cluster know about backups.
type backupSetup struct {
	host *config.Config
	// The remaining fields are set if the cluster has answered. shared is nil if it has no backup settings.
	state       raftfsm.State
	shared      *config.Config
	credentials *s3.Credentials
	// unknown is why the cluster's settings could not be had.
	unknown error
}

// findBackups adds the cluster's settings to the host's, if an agent answers.
func findBackups(c *cli.Context, cfg *config.Config) *backupSetup {
	b := &backupSetup{host: cfg}
	running, err := findRunning(c)
	b.unknown = err
	if err != nil {
		return b
	}
	b.state = running.state
	if section := settings.Of(&b.state, settings.Backup); len(section.Values) > 0 {
		b.shared, b.credentials, b.unknown = s3.Shared(cfg, section, wire.ReadSecrets(running.Secret))
	}
	return b
}

// cluster returns the ID of the cluster that this host belongs to, or "".
func (b *backupSetup) cluster() string {
	id, _ := host.ClusterOfData(b.host.MySQL.DataDir)
	return cmp.Or(b.state.Cluster, id)
}

// own returns the host's settings, without those that the cluster's have taken over.
func (b *backupSetup) own() *config.Backup {
	if b.shared == nil {
		return &b.host.Backup
	}
	return &b.host.WithoutPlace(b.shared.SharedBackup()).Backup
}

// open opens a directory or an s3://BUCKET/PREFIX URL. A bucket gets the endpoint and the credentials of the configured one.
func (b *backupSetup) open(where string) (backup.Store, error) {
	place, isBucket := strings.CutPrefix(where, s3.Scheme)
	if !isBucket {
		return backup.Dir(where), nil
	}
	cfg := *b.host
	var credentials *s3.Credentials
	if b.shared != nil && (b.own().S3 == "" || strings.TrimSuffix(where, "/") == b.shared.Backup.Place()) {
		cfg, credentials = *b.shared, b.credentials
	}
	cfg.Backup.To, cfg.Backup.S3 = "", place
	cfg.SetDefaults()
	if cfg.Backup.S3 == "" {
		return nil, coded.Usage("%s names no bucket", where).WithHint("Use s3://BUCKET/PREFIX.")
	}
	stores, err := s3.Stores(&cfg.Backup, credentials)
	if err != nil {
		return nil, err
	}
	return stores[0], nil
}

// locations returns the host's archive, and the store named by only or else all that are configured.
func (b *backupSetup) locations(only string) (l backup.Locations, err error) {
	l = backup.Locations{ArchiveDir: b.host.Archive.Dir, Keys: b.host.Backup.Identities()}
	if b.state.Cluster != "" {
		l.Running = b.state.Line()
	}
	if only != "" {
		store, err := b.open(only)
		l.Stores = []backup.Store{store}
		return l, err
	}
	l.Stores, err = s3.Stores(b.own(), nil)
	if err != nil || b.shared == nil {
		return l, err
	}
	shared, err := s3.Stores(&b.shared.Backup, b.credentials)
	l.Stores = append(l.Stores, shared...)
	return l, err
}

// noStore is the error of a command that needs a store, or the given argument.
func (b *backupSetup) noStore(command, argument string) error {
	if text := describeHosts(api.BackupDutyOf(&b.state)); text != "" {
		return coded.Usage("%s: %s", command, text).WithHint("Run the command there. `ha backup config --adopt` there makes the backups known to every host.")
	}
	e := coded.Usage("%s: %s is missing, and the configuration has no backup.to or backup.s3", command, argument)
	if b.unknown != nil {
		return e.WithHint("Name the store, or put it below [backup] in ha.toml. The cluster's settings are not available: %s", b.unknown)
	}
	return e.WithHint("Name the store, or set up the cluster's backups with `ha backup config`.")
}

// describeHosts names the host whose own ha.toml has the backups, or returns "".
func describeHosts(d api.BackupDuty) string {
	if h := cmp.Or(d.Scheduled, d.Archived); h != nil {
		return "the backups are configured only on " + h.Node + ", which stores them in " + h.Place
	}
	return ""
}

func historyFlag() cli.Flag {
	return &cli.StringFlag{Name: "history", Usage: "`ID` of the cluster or history to use, if the store has several (see ha backup list)"}
}
