// This file defines what a cluster stores about itself, next to its backups and in each manifest.

package backup

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"strings"
	"time"

	"ha/backup/objects"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/history"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// clustersDir has a file for each cluster. It is hidden, because scripts take each entry of a store for a backup.
	clustersDir  = ".clusters"
	recordFormat = 1
	// RecordEvery is how often a cluster that takes backups or archives logs writes its record, as a sign of life.
	RecordEvery = 10 * time.Second
)

// ClusterRecord is what a restore needs to know about a cluster. Only Sealed is encrypted.
type ClusterRecord struct {
	Format int            `json:"format"`
	At     time.Time      `json:"at"`
	Line   history.Line   `json:"histories"`
	Mark   raftfsm.Mark   `json:"mark"`
	Agents []string       `json:"agents"`
	Policy raftfsm.Policy `json:"policy"`
	// Settings has the values of each section of the cluster-wide settings.
	Settings map[string]map[string]string `json:"settings,omitempty"`
	// Sealed has the credentials of the section [settings.Hosts], which only the cluster's secret decrypts.
	Sealed [][]byte `json:"sealed,omitempty"`
	// HostBackup has the backup settings from the ha.toml of the host that wrote the record, if they are in use.
	HostBackup map[string]string `json:"host_backup,omitempty"`
	// Archived has the transactions up to which the logs are stored.
	Archived gtid.Set `json:"archived,omitzero"`
	// Ended, if set, says that the cluster went on without this store.
	Ended string `json:"ended,omitempty"`
	// Server is how the server of the backup's donor, or of the node that wrote the record, was running.
	// It is missing before release 0.5.0.
	Server *mysqlctl.Behaviour `json:"server,omitempty"`
	// Differed names the members whose backups may have wrong rows. It is missing before release 0.5.0.
	Differed Differences `json:"differed,omitempty"`
}

// RecordOf describes a cluster as it is now.
func RecordOf(s *raftfsm.State) ClusterRecord {
	r := ClusterRecord{Format: recordFormat, At: time.Now().UTC(), Line: s.Line(), Mark: s.Mark(), Policy: s.Policy, Settings: map[string]map[string]string{}}
	r.Sealed = settings.Of(s, settings.Hosts).Sealed
	r.Differed = differencesOf(s, r.At)
	for _, m := range s.Members {
		r.Agents = append(r.Agents, m.Address)
	}
	for _, name := range settings.Names(s) {
		r.Settings[name] = settings.Of(s, name).Values
	}
	return r
}

// Inherit takes from the record that r replaces what the cluster's state does not hold.
func (r *ClusterRecord) Inherit(old ClusterRecord) {
	r.Differed = r.Differed.with(old.Differed)
	if r.Server == nil {
		r.Server = old.Server
	}
	if old.Line.Current().ID == r.Line.Current().ID {
		r.Archived = old.Archived
	}
}

// decodeRecord returns the zero record unless text is a valid one.
func decodeRecord(text []byte) (r ClusterRecord) {
	if json.Unmarshal(text, &r) != nil || r.Format != recordFormat {
		return ClusterRecord{}
	}
	return r
}

func recordName(cluster string) string { return path.Join(clustersDir, cluster+".json") }

// Write stores the record.
func (r ClusterRecord) Write(ctx context.Context, s Store) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return objects.Write(ctx, s.Objects(), recordName(r.Line.Current().Cluster), text)
}

// ReadRecord returns a cluster's record. If there is none, the error matches fs.ErrNotExist.
func ReadRecord(ctx context.Context, s Store, cluster string) (ClusterRecord, error) {
	text, err := objects.Read(ctx, s.Objects(), recordName(cluster))
	return decodeRecord(text), err
}

func readRecords(ctx context.Context, s Store) (out []ClusterRecord, err error) {
	all, err := s.Objects().List(ctx, clustersDir)
	for _, o := range all {
		r, err := ReadRecord(ctx, s, strings.TrimSuffix(path.Base(o.Name), ".json"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		out = append(out, r)
	}
	return out, err
}

// CheckMounted fails if a store in a cluster's settings is a directory that has neither the cluster's record nor any
// backup. It is then probably a bare mount point, and what is written there disappears when the disk is back.
func CheckMounted(s Store, cluster string) error {
	if dir, ok := s.(Dir); ok && !fsutil.Exists(dir.Path(recordName(cluster))) && !IsStore(string(dir)) {
		return coded.Failed("%[1]s on this host is not the directory with the cluster's backups: mount it, or start afresh with `ha backup config to=%[1]s`",
			dir)
	}
	return nil
}
