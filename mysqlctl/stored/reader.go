// Package stored keeps a copy of a server's routines, views, triggers and table engines up to date, for the routers'
// catalog. It reads a list again only after a statement that may have changed it.
package stored

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ha/internal/catalog"
	"ha/mysqlctl/flavor"
)

// Reading is the state of a server's catalog.
type Reading struct {
	// Objects must not be changed.
	Objects []catalog.Object
	// MissedSince, unless it is zero, is a time after which a definition may have come and gone unseen.
	MissedSince time.Time
}

// Reader follows one run of mysqld. It is not safe for concurrent use.
type Reader struct {
	lists    []*list
	analyzer catalog.Analyzer
	result   Reading
	changed  bool // result.Objects is outdated
}

// NewReader returns a reader that has read nothing yet.
func NewReader(fl flavor.Catalog) *Reader {
	return &Reader{lists: []*list{
		{fetch: fl.Triggers, creates: "create_trigger", drops: "drop_trigger drop_table drop_db", others: "alter_table rename_table"},
		{fetch: flavor.Views, creates: "create_view", drops: "drop_view drop_db", others: "rename_table"},
		{fetch: fl.Routines, creates: "create_procedure create_function create_udf create_package create_package_body",
			drops: "drop_procedure drop_function drop_package drop_package_body drop_db", others: "install_plugin install_component"},
		{fetch: fl.UnusualTables, others: "create_table alter_table rename_table drop_table drop_db create_sequence import"},
	}}
}

// Read returns the catalog. If complete is true, it covers every statement that has ended. Otherwise a list that
// is slow to read may be left for a later call. q must always use the same session within a call.
func (r *Reader) Read(ctx context.Context, q flavor.Querier, complete bool) (_ Reading, err error) {
	now := activity{at: time.Now()}
	now.counts, err = flavor.DDLCounts(ctx, q)
	if err != nil {
		return Reading{}, err
	}
	running := sync.OnceValues(func() ([]string, error) { return flavor.RunningDDL(ctx, q) })
	for _, l := range r.lists {
		if !l.counted(now) && len(l.last.running) == 0 {
			l.last.at = now.at
			continue
		}
		if !complete && now.at.Before(l.pausedUntil) {
			continue
		}
		now.running, err = running()
		if err != nil {
			return Reading{}, err
		}
		if complete || l.counted(now) || l.last.endedBefore(now) {
			if err := r.refresh(ctx, q, l, now); err != nil {
				return Reading{}, err
			}
		}
	}
	if r.changed {
		r.result.Objects, r.changed = r.analyzer.Analyze(r.definitions()), false
	}
	result := r.result
	r.result.MissedSince = time.Time{}
	return result, nil
}

func (r *Reader) refresh(ctx context.Context, q flavor.Querier, l *list, now activity) error {
	found, err := l.read(ctx, q)
	if err != nil {
		return err
	}
	after, err := flavor.DDLCounts(ctx, q)
	if err != nil {
		return err
	}
	r.changed = r.changed || !maps.Equal(found, l.found)
	if since := l.last.at; l.replace(found, now, after) && (r.result.MissedSince.IsZero() || since.Before(r.result.MissedSince)) {
		r.result.MissedSince = since
	}
	return nil
}

func (r *Reader) definitions() (all []catalog.Definition) {
	for _, l := range r.lists {
		all = slices.AppendSeq(all, maps.Values(l.found))
	}
	return all
}
