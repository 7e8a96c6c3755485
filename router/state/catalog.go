// This file follows what a session may have done through triggers, views and routines.

package state

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"ha/internal/catalog"
	"ha/router/sqlscan"
)

// Catalog is one version of the primary's catalog. Each leads to the next, so that a session misses none.
type Catalog struct {
	// Epoch is that of the primary which it was read from.
	Epoch uint64

	traits map[sqlscan.Ref]catalog.Traits // nil if the catalog is unknown
	all    catalog.Traits
	// missedSince is zero, or the time since which objects may have come and gone unseen.
	missedSince time.Time
	next        atomic.Pointer[Catalog]
}

// Append returns the version that follows c, which must be the latest. The first version is the zero value.
func (c *Catalog) Append(from catalog.Catalog) *Catalog {
	next := &Catalog{Epoch: from.Epoch}
	if from.Missed > 0 {
		next.missedSince = time.Now().Add(-from.Missed)
	}
	if from.Err == "" {
		next.traits = map[sqlscan.Ref]catalog.Traits{}
		for _, o := range from.Objects {
			next.all |= o.OnRead | o.OnWrite
			if o.Routine {
				next.traits[sqlscan.NewRef(sqlscan.Calling, o.Schema, o.Name)] |= o.OnRead | o.OnWrite
				continue
			}
			next.traits[sqlscan.NewRef(sqlscan.Reading, o.Schema, o.Name)] |= o.OnRead
			next.traits[sqlscan.NewRef(sqlscan.Writing, o.Schema, o.Name)] |= o.OnRead | o.OnWrite
		}
	}
	c.next.Store(next)
	return next
}

func (c *Catalog) known() bool { return c != nil && c.traits != nil }

func (c *Catalog) traitsOf(refs []sqlscan.Ref) (traits catalog.Traits) {
	if c.known() {
		for _, ref := range refs {
			traits |= c.traits[ref]
		}
	}
	return traits
}

// anyHas reports whether an object has one of the traits. It looks nothing up if the whole catalog lacks them.
func (c *Catalog) anyHas(refs []sqlscan.Ref, traits catalog.Traits) bool {
	return c.known() && c.all.Has(traits) && c.traitsOf(refs).Has(traits)
}

// maxRefs limits the memory of a usage. One that is full counts as having used every object.
const maxRefs = 1024

// usage is a set of objects that were used. The names are kept because the catalog arrives late: a trigger can fire before
// any agent has seen it.
type usage struct {
	refs   []sqlscan.Ref // sorted
	traits catalog.Traits
}

func (u *usage) add(refs []sqlscan.Ref, traits catalog.Traits) {
	u.traits |= traits
	for _, ref := range refs {
		if i, found := slices.BinarySearch(u.refs, ref); !found && len(u.refs) < maxRefs {
			u.refs = slices.Insert(u.refs, i, ref)
		}
	}
}

// review returns the traits that a new catalog adds.
func (u *usage) review(c *Catalog, missed bool) catalog.Traits {
	traits := c.traitsOf(u.refs)
	if len(u.refs) == maxRefs {
		traits = c.all
	}
	if missed && len(u.refs) > 0 {
		traits |= catalog.Anything &^ catalog.TakesLock
	}
	traits &^= u.traits
	u.traits |= traits
	return traits
}

// Consult applies the catalogs that have arrived since the last call, and reports whether there were any. The first call
// starts at the given one.
func (s *Session) Consult(first *Catalog, idleFor func() time.Duration) (changed bool) {
	s.catalog = cmp.Or(s.catalog, first)
	for c := s.catalog.next.Load(); c != nil; c = c.next.Load() {
		missed := !c.missedSince.IsZero() && idleFor() <= time.Since(c.missedSince)
		s.catalog = c
		changed = true
		s.transaction.used.review(c, missed)
		s.transaction.called.review(c, missed)
		s.checkObjects()
		added := s.used.review(c, missed)
		s.noteTraits(added)
		s.commits.doubtful = s.commits.doubtful || added.Has(catalog.Writes|catalog.Nontransactional)
	}
	return changed
}

// NeedsCatalog reports whether the session has used any object since its last inspection or move.
func (s *Session) NeedsCatalog() bool { return len(s.used.refs) > 0 }

// Explained reports whether the catalog says what the objects that the session has used can do.
func (s *Session) Explained() bool { return !s.NeedsCatalog() || s.catalog.known() }

// use notes the objects of a statement, and returns their traits.
func (s *Session) use(e *sqlscan.Effects) catalog.Traits {
	traits := s.catalog.traitsOf(e.Refs)
	s.used.add(e.Refs, traits)
	s.transaction.used.add(e.Refs, traits)
	s.noteTraits(traits)
	if traits.Has(catalog.LeavesState) && e.Kind != sqlscan.Batch && s.beforeFunction == nil {
		s.beforeFunction = new(s.characteristics())
	}
	return traits
}

func (s *Session) noteTraits(traits catalog.Traits) {
	if traits.Has(catalog.LeavesState) {
		s.ranUnseenCode()
	}
	if traits.Has(catalog.BindsToServer) {
		s.Pin(ServerBound)
	}
	s.locks.inexact = s.locks.inexact || traits.Has(catalog.TakesLock)
}

func (s *Session) ranUnseenCode() {
	s.unseen = true
	s.suspect = true
	s.unclean = true
	s.roleChanged = true
	s.locks.mayHaveChanged()
	s.leftovers.ranProgram = true
}
