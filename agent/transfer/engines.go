// This file detects the installed copy tools, and fetches and checks a tool's copy for a rebuild.

package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/agent/localdb"
	"ha/api"
	"ha/backup/engine"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/temporary"
	"ha/raftfsm"
	"ha/xtra"
)

// enginesEvery is how often the host is checked for newly installed copy tools.
const enginesEvery = 30 * time.Second

// newCopier returns the donor that copies this node's data with an external tool.
func (svc *Service) newCopier(s raftfsm.State) *engine.Donor {
	c := svc.MysqldConfig(s.AgentPassword)
	place := xtra.Place{DataDir: c.DataDir}
	return &engine.Donor{Source: engine.Source{Server: c, Role: svc.role, Errant: svc.errant, Confirm: svc.confirm, Log: svc.Log},
		Node: svc.Config.Name, Dir: place.WorkDir(".tool"), Busy: func() string { return localdb.AwaitReadable(svc.Env) },
		Size: place.DataSize,
		Version: func(context.Context) (string, error) {
			if v := svc.LastReport().Version; v != "" {
				return v, nil
			}
			return "", errors.New("mysqld is not running")
		}}
}

// role returns the role that limits how long a copy may block this node's mysqld.
func (svc *Service) role() engine.Role {
	switch s := svc.Cluster.CachedState(); {
	case s.Phase == raftfsm.PhaseRevoke || s.Phase == raftfsm.PhasePromote:
		return engine.Changing
	case s.Primary == svc.ID:
		return engine.Primary
	}
	return engine.Replica
}

// detectEngines periodically checks which copy tools are installed and match the server's version. If mysqld is
// not running, as is common before a rebuild, the version is read from the mysqld binary.
func (svc *Service) detectEngines(ctx context.Context) {
	for err := error(nil); err == nil; err = wait.Idle(ctx, enginesEvery) {
		svc.findExternalData(ctx)
		version := svc.LastReport().Version
		if version == "" {
			limited, cancel := context.WithTimeout(ctx, host.ProbeTimeout)
			version, _ = mysqlctl.InstalledVersion(limited, svc.Config.MySQL.Mysqld)
			cancel()
		}
		check := svc.CheckEngines
		if check == nil {
			check = checkEngines
		}
		all := check(ctx, svc.Config.MySQL.Mysqld, version)
		if linked := xtra.LinkedTablespaces(svc.Config.MySQL.DataDir); len(linked) > 0 {
			for i, e := range all {
				if e.Engine.Streams() {
					all[i].SkippedTables = strings.Join(linked, ", ") + "; on the primary, " + xtra.RecreateAdvice
				}
			}
		}
		svc.engines.Store(&all)
	}
}

// findExternalData reads mysqld's options, and records the one that puts data files outside the data directory.
func (svc *Service) findExternalData(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, host.ProbeTimeout)
	defer cancel()
	option, err := mysqlctl.ExternalDataOption(limited, host.MysqldConfig(svc.Config, 0, ""))
	if err != nil {
		svc.Log.Debug("cannot read mysqld's options", "err", err)
	}
	switch {
	case err == nil:
		svc.externalData.Store(&option)
	case limited.Err() == nil: // mysqld itself will fail to start with unreadable options
		svc.externalData.CompareAndSwap(nil, new(""))
	}
}

// checkEngines reports which engines can copy a server. If it has no CLONE, the engines for other kinds of servers
// are marked as inapplicable, so that its own tool becomes the default.
func checkEngines(ctx context.Context, mysqld, version string) (all []raftfsm.EngineReport) {
	fl, err := detect.ForVersion(version)
	onlyTools := err == nil && !fl.Has(flavor.Clone)
	if onlyTools {
		all = append(all, raftfsm.EngineReport{
			Engine:       raftfsm.EngineClone,
			Unavailable:  fl.Product() + " " + fl.Series() + " has no CLONE: omit --engine",
			Inapplicable: true,
		})
	}
	for _, e := range engine.All {
		r := raftfsm.EngineReport{Engine: raftfsm.Engine(e.Name), Inapplicable: onlyTools && e.Name != fl.CopyTool()}
		if r.Inapplicable {
			r.Unavailable = "it does not copy " + fl.Product() + ": omit --engine"
		} else {
			r.Unavailable = e.InstalledWith(mysqld).Check(ctx, version)
		}
		all = append(all, r)
	}
	return all
}

// FillReport adds which tools can copy this server. They come before any other engine.
func (svc *Service) FillReport(r *raftfsm.Report) {
	if all := svc.engines.Load(); all != nil {
		r.Engines = slices.Concat(*all, r.Engines)
	}
}

// NoCopy returns why this node cannot be rebuilt, or "".
func (svc *Service) NoCopy() string {
	for _, own := range []string{svc.Config.DataDir, svc.Config.RuntimeDir} {
		if config.Within(svc.Config.MySQL.DataDir, own) || config.Within(host.ResolveLinks(svc.Config.MySQL.DataDir), host.ResolveLinks(own)) {
			return "the agent's own directory " + own + " is inside mysql.data_dir and a rebuild would replace it: move it elsewhere"
		}
	}
	if svc.externalData.Load() == nil { // the agent has just started
		svc.findExternalData(context.Background())
	}
	switch option := svc.externalData.Load(); {
	case option == nil:
		return "mysqld's options could not be read in time, so it is not known where its data files are: try again"
	case *option != "":
		return "some data files are outside the data directory (" + *option + ") and would not be replaced by a rebuild"
	}
	return ""
}

// BackingUp reports whether a backup is reading the data.
func (svc *Service) BackingUp() bool { return svc.donor.Cloning() }

// StreamCopy fetches a copy of the donor's data into dir, using the external tool that the order names.
func (svc *Service) StreamCopy(ctx context.Context, o raftfsm.Order, dir string, progress func(mysqlctl.CloneProgress)) error {
	e, err := engine.Find(string(o.Engine))
	if err != nil {
		return err
	}
	s := svc.Cluster.CachedState()
	donor, ok := s.Member(o.Source.Node)
	if !ok {
		return errors.New("the donor is not a member")
	}
	c, err := e.InstalledWith(svc.Config.MySQL.Mysqld).Fetch(ctx, svc.Streams, donor.Address, dir, o.Throttle, func(p api.BackupProgress) {
		progress(mysqlctl.CloneProgress{Stage: p.Phase, Done: p.Done, Estimate: p.Total})
	})
	if coded.ExitCode(err) == coded.ExitBusy {
		return fmt.Errorf("%w: %w", mysqlctl.ErrCloneBusy, err)
	}
	if err != nil {
		return err
	}
	if fl, err := detect.ForVersion(c.Server); err != nil || !fl.Has(flavor.GTIDsInData) {
		return err // the first start sets the GTIDs, and the rebuild restores the old data if that start fails
	}
	set, err := gtid.Parse(c.GTID)
	if err != nil {
		return fmt.Errorf("parse the GTID set of the copied data: %w", err)
	}
	return svc.complete(ctx, dir, set, s.AgentPassword)
}

// complete starts a temporary server on the copied data to prove that the data is usable, and adds the GTIDs in set
// to its gtid_executed. This happens before the copy replaces the data directory, so that a finished copy always has
// the correct GTIDs.
func (svc *Service) complete(ctx context.Context, dir string, set gtid.Set, password string) error {
	c := svc.MysqldConfig(password)
	md := temporary.New(c, dir, c.LogFile, ".scratch", svc.Log)
	err := temporary.Run(ctx, md, svc.Config.MySQL.StartTimeout, func(ctx context.Context) error { return md.Replica.AddExecuted(ctx, set) })
	if err != nil {
		return fmt.Errorf("open the copy: %w", err)
	}
	return nil
}
