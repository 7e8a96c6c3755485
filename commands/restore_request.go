// This file turns the command line of a restore into a request. Package backup/plan chooses the backup and the logs.

package commands

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/locate"
	"ha/backup"
	"ha/backup/s3"
	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
	"ha/xtra"
)

// archiveDelay is how long a transaction may take to reach the archive, in addition to archive.interval.
const archiveDelay = 10 * time.Second

// handoverDelay is how much longer it may take if another member has to take over the cluster's backups.
const handoverDelay = 20 * time.Second

// restoreRequest builds the request. where names a backup or a store, if anything. beside is true if the data are
// opened next to this host's cluster, instead of becoming a node's data.
func restoreRequest(c *cli.Context, cfg *config.Config, where string, beside bool) (r backup.Restore, err error) {
	r = backup.Restore{Logs: c.String("binlogs"), History: c.String("history"), Fallback: c.Bool("fallback"), Log: slog.New(slog.DiscardHandler)}
	r.Throttle, err = throttle(c, 1)
	if err != nil {
		return r, err
	}
	r.Until, err = backup.ParseUntil(c.String("until"))
	if err != nil {
		return r, err
	}
	cfg.Backup.IdentityFile = cmp.Or(c.String("identity"), cfg.Backup.IdentityFile)
	store := ""
	switch {
	case where == "":
	case backup.IsStore(where):
		store = where
	case strings.HasPrefix(where, s3.Scheme):
		r.Backup = strings.TrimSuffix(where, "/")
		store = backup.LocationOf(r.Backup)
	default:
		r.Backup = where
	}
	setup, forCluster := &backupSetup{host: cfg}, beside || cfg.OnlyJoins()
	if needsStore := r.Backup == "" || store != "" || c.IsSet("until") || r.Logs != ""; cfg.OnlyJoins() && !beside ||
		needsStore && (forCluster || where == "" && cfg.Backup.Place() == "") {
		setup = findBackups(c, cfg)
	}
	r.From, err = setup.locations(store)
	if err != nil {
		return r, err
	}
	if store != "" && beside && setup.shared != nil { // the logs of a former store continue in the current one
		if current, err := setup.open(setup.shared.Backup.Place()); err == nil && current.String() != r.From.Stores[0].String() {
			r.From.Stores = slices.Insert(r.From.Stores, 0, current)
		}
	}
	if r.Backup == "" && len(r.From.Stores) == 0 {
		return r, setup.noStore(c.Command.HelpName, "DIR/NAME")
	}
	if r.Backup == "" && forCluster {
		r.History = cmp.Or(r.History, setup.cluster())
	}
	r.ToEnd = r.Backup == "" && (beside || !cfg.OnlyJoins())
	if beside && (cfg.Archive.Dir != "" || setup.state.Cluster != "" || r.Logs != "") { // the cluster may still be archiving
		r.Await = cmp.Or(setup.shared, cfg).Archive.Every() + archiveDelay
		if setup.shared != nil {
			r.Await += handoverDelay
		}
	}
	if beside && c.Bool("replace") {
		return r, coded.Usage("ha restore: --replace cannot be used with --rescue, --table or --schema").WithHint("they only read the backup; omit --replace")
	}
	withSecret := *cfg
	switch err := withSecret.ReadSecret(); {
	case !c.Bool("replace"): // a copy may get its secret later
	case err != nil:
		return r, err
	default:
		r.Replace = replacementSettings(&withSecret)
	}
	r.Answers = agentAnswers(withSecret.Secret)
	return r, nil
}

const answerTimeout = 3 * time.Second

// agentAnswers returns the function for [backup.Restore.Answers]. An agent with another secret does not name its
// cluster, so it counts as one of them.
func agentAnswers(secret string) func(context.Context, string, []string) bool {
	return func(ctx context.Context, addr string, clusters []string) bool {
		client, err := locate.Cluster{Secret: secret, Addrs: []string{addr}}.Client()
		if err != nil {
			return false
		}
		defer client.HTTP.CloseIdleConnections()
		ping, err := rpc.CallWithin[api.Ping](ctx, answerTimeout, client.HTTP, addr, api.PathPing, nil)
		return slices.Contains(clusters, ping.Cluster) || errors.Is(wire.ClassifyDialError(err), wire.ErrWrongSecret)
	}
}

// replacementSettings returns the function for [backup.Restore.Replace]. The backups go on in the store that was
// restored from, with the credentials that this host has for it.
func replacementSettings(cfg *config.Config) func(backup.ClusterRecord, backup.Store, xtra.Manifest) ([]raftfsm.SharedRecord, error) {
	return func(record backup.ClusterRecord, store backup.Store, m xtra.Manifest) (out []raftfsm.SharedRecord, err error) {
		sections := map[string]map[string]string{}
		maps.Copy(sections, record.Settings)
		sections[settings.Backup] = inheritedBackups(cfg, &record, store, &m)
		for _, name := range slices.Sorted(maps.Keys(sections)) {
			section := settings.Section{Values: sections[name]}
			if name == settings.Hosts {
				section.Sealed = record.Sealed
			}
			if name == settings.Backup && section.Values["s3"] != "" {
				// Without permanent credentials the agents use their own, and the status reports it if they have none.
				if credentials, _ := s3.ReadCredentials(cfg.Backup.CredentialsFile); credentials != nil && credentials.SessionToken == "" {
					err = section.Seal(wire.ReadSecrets(cfg.Secret), credentials)
				}
			}
			text, failed := section.Encode()
			if err = cmp.Or(err, failed); err != nil {
				return nil, err
			}
			if text != "" {
				out = append(out, raftfsm.SharedRecord{Key: settings.Key(name), Text: text})
			}
		}
		return out, nil
	}
}

// inheritedBackups returns the cluster-wide backup settings of a replacement, or nil if it needs none.
func inheritedBackups(cfg *config.Config, record *backup.ClusterRecord, store backup.Store, m *xtra.Manifest) map[string]string {
	values := maps.Clone(record.Settings[settings.Backup])
	switch {
	case values != nil:
	case cfg.Backup.Schedule != "": // this host's ha.toml goes on with them
		return nil
	case record.HostBackup != nil:
		values = maps.Clone(record.HostBackup)
	case record.Format == 0: // an earlier release stored no settings
		if values = cfg.SharedBackup(); m.Packed != nil {
			values["compress"], values["recipients"] = "true", cmp.Or(values["recipients"], strings.Join(m.Packed.Recipients, ","))
		}
	default:
		return nil
	}
	if place, isBucket := strings.CutPrefix(store.String(), s3.Scheme); isBucket {
		values["to"], values["s3"], values["endpoint"], values["region"] = "", place, cfg.Backup.Endpoint, cfg.Backup.Region
	} else if dir, err := filepath.Abs(store.String()); err == nil && values["s3"] == "" {
		values["to"] = dir
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values
}
