// This file finds a cluster that has replaced this one, or that this one has replaced and that runs again.

package backup

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/history"
	"ha/raftfsm"
)

// Rivals watches a store for clusters that take the same application's writes as this one. Neither is fenced: only the
// operator knows which of them the clients use.
type Rivals struct {
	mu       sync.Mutex
	signs    map[string]signOfLife // by cluster
	problems []raftfsm.Problem
}

const howToRetire = " (see \"Two clusters are running\" in docs/guides/incident.md)"

// signOfLife tells whether a cluster runs, without comparing its clock with this host's.
type signOfLife struct {
	at      time.Time // in its record
	changed time.Time // when this host saw that change; zero if it has not
}

// Watch reads the records in a store. After an error, the problems stay as they are.
func (r *Rivals) Watch(ctx context.Context, store Store, own history.History) error {
	records, err := readRecords(ctx, store)
	if err == nil {
		r.observe(records, store.String(), own, time.Now())
	}
	return err
}

func (r *Rivals) observe(records []ClusterRecord, store string, own history.History, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.signs
	r.signs, r.problems = map[string]signOfLife{}, nil
	for _, record := range records {
		other := record.Line.Current()
		sign, seen := before[other.Cluster]
		if seen && !sign.at.Equal(record.At) {
			sign.changed = now
		}
		sign.at = record.At
		r.signs[other.Cluster] = sign
		runs := now.Sub(sign.changed) < quietPeriod+RecordEvery
		name := "the cluster " + other.Cluster + " (" + strings.Join(record.Agents, ", ") + ")"
		switch {
		case other.Cluster == own.Cluster:
		case other.Owns(own.Cluster):
			r.add(name+" was restored from "+store+" to replace this one, so the rows written here are missing there",
				"point the clients at that cluster, and retire this one"+howToRetire+
					"; to keep this cluster instead, stop that one, and give this one a new store with `ha backup config`")
		case runs && own.Owns(other.Cluster):
			r.add(name+", which this one has replaced, runs again and may accept writes",
				"point all clients at this cluster, and retire that one"+howToRetire)
		case runs && slices.ContainsFunc(other.Replaces, own.Owns):
			r.add(name+" was restored to replace the same cluster as this one, and may accept writes",
				"point all clients at one of the two, and retire the other"+howToRetire)
		}
	}
}

func (r *Rivals) add(text, next string) {
	r.problems = append(r.problems, raftfsm.Problem{Code: coded.CodeTwoClusters, Text: text, Next: next})
}

// Problems returns a problem for each rival.
func (r *Rivals) Problems() []raftfsm.Problem {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.problems
}
