package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ha/backup/engine"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/temporary"
	"ha/xtra"
)

// recipient returns the data directory of the temporary server that runs CLONE.
func (d *Donor) recipient() string { return filepath.Join(d.dir(), "recipient") }

// copyByTool copies a server that has no CLONE.
func (d *Donor) copyByTool(ctx context.Context, server flavor.Info, progress func(mysqlctl.CloneProgress)) error {
	e, err := engine.Find(server.Flavor.CopyTool())
	if err != nil {
		return err
	}
	e = e.InstalledWith(d.Server.Mysqld)
	if why := e.Check(ctx, server.Version); why != "" {
		return coded.Refused(coded.CodeNoEngine, "%s cannot be backed up: %s", d.Node, why).
			WithHint("install the missing tool on that host, or choose another donor with --from")
	}
	at := mysqlctl.CloneProgress{Estimate: d.place().DataSize()}
	source := engine.Source{Server: d.Server, Role: d.Role, Errant: d.Errant, Confirm: d.Confirm, Log: d.Log}
	return source.Copy(ctx, e, d.data(), func(done int64, busy bool) {
		at.Done = done
		if busy {
			at.Work++ // only a change of the value matters
		}
		progress(at)
	})
}

// copy copies the data, and fails if the server may have applied something else than its source meanwhile.
func (d *Donor) copy(ctx context.Context, live *mysqlctl.Server, progress func(mysqlctl.CloneProgress)) error {
	if server := live.Cloner.Inspected(); !server.Flavor.Has(flavor.Clone) {
		return d.copyByTool(ctx, server, progress)
	}
	if err := d.cloneData(ctx, live, progress); err != nil || d.Confirm == nil {
		return err
	}
	if err := d.Confirm(ctx, gtid.Set{}); err != nil { // MySQL checks all that it has executed
		return engine.Untrusted(err)
	}
	return nil
}

// cloneData normally uses CLONE LOCAL. If the data directory is a mount point, the clone must be stored inside it.
// CLONE LOCAL refuses that, so a temporary server clones the data instead.
func (d *Donor) cloneData(ctx context.Context, live *mysqlctl.Server, progress func(mysqlctl.CloneProgress)) (err error) {
	if !d.place().IsMountPoint() {
		return live.Cloner.CloneLocal(ctx, d.data(), progress)
	}
	if d.Self == nil {
		return errors.New("cannot clone the running mysqld from a temporary server: no account is configured for the clone")
	}
	ring, err := mysqlctl.CopyKeyring(ctx, d.Server, d.recipient()+".keyring")
	if err != nil {
		return err
	}
	server := d.temporaryServer(d.recipient(), append(ring.Options, temporary.RecipientOptions...)...)
	defer func() { err = errors.Join(err, temporary.Stop(server, true), os.RemoveAll(d.recipient())) }()
	limited, cancel := context.WithTimeout(ctx, d.StartTimeout)
	defer cancel()
	if err := server.Initialize(limited); err != nil {
		return fmt.Errorf("initialize a temporary server: %w", err)
	}
	if err := ring.Install(d.recipient()); err != nil {
		return err
	}
	if ring.Private {
		if err := reuseKey(ctx, live, d.recipient()); err != nil {
			return err
		}
	}
	if err := server.Start(limited); err != nil {
		return fmt.Errorf("start a temporary server: %w", err)
	}
	return server.Cloner.Clone(ctx, d.Self(), d.data(), 0, progress)
}

// copyDirs returns the directories in which an interrupted backup may have left files. Earlier
// releases always used DataDir + ".backup", even if DataDir was a mount point or a symbolic link.
func (d *Donor) copyDirs() []string {
	now, then := d.dir(), filepath.Clean(d.Server.DataDir)+".backup"
	if now == then {
		return []string{now}
	}
	return []string{now, then}
}

func (d *Donor) place() xtra.Place { return xtra.Place{DataDir: d.Server.DataDir} }
