// This file orders the cleanup steps around a start of mysqld.

package mysqlctl

import (
	"context"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/memtable"
)

// repair is one step that fixes what a crash, a rebuild or an operator has left behind. A repair logs
// its own failure and never keeps the server from starting.
type repair struct {
	applies bool
	run     func()
}

func runRepairs(steps []repair) {
	for _, step := range steps {
		if step.applies {
			step.run()
		}
	}
}

// repairsBeforeStart returns, in order, the cleanup steps that run before mysqld's command line is built.
func (s *Server) repairsBeforeStart(fl flavor.Flavor, w ownSettings) []repair {
	mayEdit, persists := !s.cfg.InspectOnly, fl.Has(flavor.Persist)
	return []repair{
		{true, s.Process.removeStaleLock},
		{mayEdit, s.Files.repairRewrite},
		{mayEdit, s.Files.restoreCarriedPersisted}, // must run before the next two steps, which also edit mysqld-auto.cnf
		{mayEdit && persists, s.Files.resetGuardedPersisted},
		{mayEdit && persists, func() { s.Files.persistReadOnly(s.cfg.DataDir) }},
		{mayEdit && !fl.Has(flavor.OwnCertificate), func() { s.Options.ensureCertificate(fl) }},
		{mayEdit && !fl.Has(flavor.SkipsTornRelayEvent), func() { s.relay.repairRelayLog(w.Relay.Index) }},
	}
}

// repairsAfterStart returns, in order, the cleanup steps that run once mysqld accepts queries.
func (s *Server) repairsAfterStart(ctx context.Context, fill *memtable.Refill) []repair {
	return []repair{
		{true, func() { s.Binlogs.removeOrphanSchemaDirs(ctx) }},
		{fill != nil, func() {
			if err := s.Tables.checkRefill(ctx, fill); err != nil {
				s.log.Warn("this replica ignores changes to MEMORY tables, because the agent cannot record the result of reloading them", "err", err)
			}
		}},
	}
}

func (s *Files) restoreCarriedPersisted() {
	if err := datadir.AdoptPersisted(s.cfg.DataDir); err != nil {
		s.log.Warn("cannot restore the variables that were persisted before the rebuild", "err", err)
	}
}
