// This file serves `ha backup config`. It stores new settings only if every data member that answers can use the store.

package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/backup"
	"ha/backup/objects"
	"ha/backup/s3"
	"ha/config"
	"ha/config/host"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Routes serves changes of the settings, and the other members' checks of them.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathBackupSettings, rpc.Post(svc.set))
	mux.HandleFunc("POST "+api.PathBackupCheck, rpc.Post(svc.check))
}

// placeOf returns the store in the cluster's settings, or "".
func placeOf(s *raftfsm.State) string {
	return config.SharedPlace(settings.Of(s, settings.Backup).Values)
}

// open returns this host's configuration with the given settings, and their credentials.
func (svc *Service) open(section settings.Section) (*config.Config, *s3.Credentials, error) {
	return s3.Shared(svc.Config, section, svc.secrets())
}

func (svc *Service) openStore(section settings.Section) (backup.Store, error) {
	cfg, credentials, err := svc.open(section)
	if err != nil {
		return nil, err
	}
	stores, err := s3.Stores(&cfg.Backup, credentials)
	if err != nil {
		return nil, err
	}
	return stores[0], nil
}

func (svc *Service) set(ctx context.Context, ask api.SetBackupSettings) (reply api.BackupSettings, err error) {
	s, err := svc.Cluster.LatestState(ctx)
	if err != nil {
		return reply, err
	}
	if !s.At(raftfsm.LevelBackups) {
		return reply, coded.Refused(coded.CodeMixedReleases, "cluster-wide backup settings need release 0.4.0 on every member").
			WithHint("finish the upgrade; [backup] in ha.toml works meanwhile")
	}
	var old, next settings.Section
	err = svc.Cluster.WriteSharedRecord(ctx, settings.Key(settings.Backup), func(text string) (string, error) {
		if old = settings.Decode(text); ask.Off {
			return "", nil
		}
		if next, err = svc.changed(old, &ask); err == nil {
			reply.Notes, err = svc.try(ctx, &s, next, ask.Values["to"] != "")
		}
		if err != nil {
			return "", err
		}
		return next.Encode()
	})
	if err != nil {
		return reply, err
	}
	if err := svc.leave(ctx, &s, old, next); err != nil {
		reply.Notes = append(reply.Notes, "warning: a restore from the former store will not know that it is out of date: "+err.Error())
	}
	reply.Values, reply.Credentials = next.Values, len(next.Sealed) > 0
	if ask.Off {
		svc.Cluster.Record(ask.By + " turned the cluster's backups off")
		return reply, svc.Cluster.WriteSharedRecord(ctx, api.BackupDutyRecord, func(string) (string, error) { return "", nil })
	}
	svc.Cluster.Record(ask.By + " changed the backup settings: " + describeChange(old, next))
	return reply, nil
}

func describeChange(old, next settings.Section) string {
	var changes []string
	for _, key := range config.SharedBackupKeys {
		if old.Values[key] != next.Values[key] {
			changes = append(changes, key+"="+next.Values[key])
		}
	}
	if !slices.EqualFunc(old.Sealed, next.Sealed, bytes.Equal) {
		changes = append(changes, "the credentials")
	}
	return cmp.Or(strings.Join(changes, ", "), "no new values")
}

// leave records in a former store that the cluster goes on without it, so that a restore does not take its end for the cluster's.
func (svc *Service) leave(ctx context.Context, s *raftfsm.State, old, next settings.Section) error {
	from, to := config.SharedPlace(old.Values), config.SharedPlace(next.Values)
	if from == "" || from == to && old.Values["endpoint"] == next.Values["endpoint"] {
		return nil
	}
	store, err := svc.openStore(old)
	if err == nil {
		err = backup.CheckMounted(store, s.Cluster)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery)
	defer cancel()
	wait.Sleep(ctx, time.Second) // the worker may be writing the record
	last, err := backup.ReadRecord(ctx, store, s.Cluster)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	record := backup.RecordOf(s)
	record.Inherit(last)
	what := "were turned off"
	if to != "" {
		what = strings.TrimSpace("moved to " + to + " " + next.Values["endpoint"])
	}
	record.Ended = "at " + record.At.Format(time.RFC3339) + " its backups " + what
	return record.Write(ctx, store)
}

// changed returns the section after a change, with its defaults filled in.
func (svc *Service) changed(section settings.Section, ask *api.SetBackupSettings) (settings.Section, error) {
	values := map[string]string{}
	if !ask.Replace {
		maps.Copy(values, section.Values)
	}
	if ask.Values["to"] != "" || ask.Values["s3"] != "" { // the new store takes the place of the old one
		delete(values, "to")
	}
	if ask.Values["to"] != "" {
		maps.DeleteFunc(values, func(key, _ string) bool { return key == "s3" || key == "endpoint" || key == "region" })
		section.Sealed = nil
	}
	maps.Copy(values, ask.Values)
	maps.DeleteFunc(values, func(key, value string) bool { return value == "" && slices.Contains(config.SharedBackupKeys, key) })
	cfg, err := svc.Config.WithSharedBackup(values)
	if err != nil {
		return section, err
	}
	section.Values = cfg.SharedBackup()
	if ask.Credentials != nil {
		err = section.Seal(svc.secrets(), json.RawMessage(ask.Credentials))
	}
	return section, err
}

// probe asks a member to read an object in the store of some settings.
type probe struct {
	Section settings.Section `json:"section"`
	Object  string           `json:"object"`
}

// try makes sure that the data members share the store, and that it has the cluster's record. afresh accepts a
// directory that has none yet.
func (svc *Service) try(ctx context.Context, s *raftfsm.State, section settings.Section, afresh bool) (notes []string, err error) {
	store, err := svc.openStore(section)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, api.BackupCheckTimeout)
	defer cancel()
	p := probe{section, ".probe-" + host.RandomHex(8)}
	all, err := store.Backups(ctx)
	if err == nil && !afresh {
		err = backup.CheckMounted(store, s.Cluster)
	}
	if err == nil {
		err = objects.Write(ctx, store.Objects(), p.Object, []byte(s.Cluster))
	}
	if err != nil {
		hint := coded.From(err).Hint
		if _, isDir := store.(backup.Dir); isDir && errors.Is(err, fs.ErrNotExist) {
			hint = "create the directory, on a file system that every data host has mounted, and run the command again"
		}
		return nil, coded.Refused(coded.CodeBackupFailed, "nothing was changed, because %s cannot use the store: %w", svc.Config.Name, err).WithHint("%s", hint)
	}
	if err := objects.Write(ctx, store.Objects(), p.Object, []byte(s.Cluster)); err != nil {
		return nil, coded.Refused(coded.CodeBackupFailed,
			"nothing was changed, because the store does not let %s overwrite an object: %w", svc.Config.Name, err).
			WithHint("ha keeps the cluster's record up to date there. Remove the retention policy or bucket lock; versioning with Object Lock works.")
	}
	notes, err = svc.askMembers(ctx, s, p)
	if failed := store.Objects().Delete(ctx, p.Object); failed != nil {
		notes = append(notes, "warning: nothing can expire: "+failed.Error())
	}
	if text := backup.DescribeOthers(all, s.Line()); text != "" {
		notes = append(notes, text)
	}
	if err != nil {
		return nil, err
	}
	if _, err = backup.ReadRecord(ctx, store, s.Cluster); errors.Is(err, fs.ErrNotExist) { // the worker compares an existing one with the cluster
		err = backup.RecordOf(s).Write(ctx, store)
	}
	return notes, err
}

func (svc *Service) askMembers(ctx context.Context, s *raftfsm.State, p probe) (notes []string, err error) {
	members := s.DataMembers()
	for i, err := range rpc.FanOut(members, func(m raftfsm.Member) error {
		_, err := rpc.Call[struct{}](ctx, svc.Streams, m.Address, api.PathBackupCheck, p)
		return err
	}) {
		if coded.CodeOf(err) == coded.CodeBackupFailed && !members[i].Follower {
			return nil, err
		}
		if err != nil {
			notes = append(notes, members[i].Name+" was not checked; `ha status` reports it if it cannot use the store")
		}
	}
	return notes, nil
}

// check reads the object that another member has just written.
func (svc *Service) check(ctx context.Context, p probe) (struct{}, error) {
	store, err := svc.openStore(p.Section)
	if err == nil {
		_, err = objects.Read(ctx, store.Objects(), path.Base(p.Object))
	}
	hint := "every data host must reach the store, because any of them may be given the work"
	if _, isDir := store.(backup.Dir); isDir && errors.Is(err, fs.ErrNotExist) {
		err, hint = fmt.Errorf("%s is not shared with it",
			store), "mount the directory on every data host, or use a bucket; a directory of one host stays in that host's ha.toml"
	}
	if err != nil {
		return struct{}{}, coded.Refused(coded.CodeBackupFailed, "nothing was changed, because %s cannot use the store: %w", svc.Config.Name, err).
			WithHint("%s", hint)
	}
	return struct{}{}, nil
}
