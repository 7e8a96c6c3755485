package takeover

import (
	"context"
	"errors"
	"log/slog"

	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/temporary"
)

// discardLogs is the name with which --discard accepts the deletion of a replica's binary logs.
const discardLogs = "binary_logs"

// planRepair decides whether the GTIDs of the replica s must be repaired, and refuses if that would do harm.
func (t *Takeover) planRepair(ctx context.Context, replica *mysqlctl.Replica, source *external.Server, served int, discard []string) error {
	repair, err := replica.PlanGTIDRepair(ctx, source)
	if err != nil {
		return host.SourceError(err)
	}
	t.before.RepairGTIDs, t.dropsLog = repair.Needed, repair.DropsLog
	const why = "this replica's gtid_binlog_state does not list all transactions that it has applied, and only an empty binary log can be corrected"
	switch {
	case repair.DropsLog && served > 0:
		return coded.Refused(coded.CodeNotReady, "%s; but %d replicas read this server's log", why, served).
			WithHint("nothing has changed: make them replicate from this server's source, and try again")
	case repair.DropsLog && !discards(discard, discardLogs):
		return coded.Refused(coded.CodeSettingsLost, "%s", why).
			WithHint("nothing has changed: copy the binary logs if your backups need them, then let the takeover delete them: ha takeover --discard %s",
				discardLogs)
	}
	return nil
}

func (t *Takeover) repairStep() string {
	step := "mysqld runs briefly without clients, to record the GTIDs of all transactions that it has applied"
	if t.dropsLog {
		step += "; its binary logs are deleted"
	}
	return step
}

// repairGTIDs carries out the repair that the plan includes, after mysqld has stopped. It uses a temporary mysqld
// with the agent's options, because the old one may have had no binary log.
func (t *Takeover) repairGTIDs(ctx context.Context) error {
	if !t.before.RepairGTIDs {
		return nil
	}
	source, err := external.Connect(ctx, *t.before.Source)
	if err != nil {
		return sourceDown(err)
	}
	defer source.Close()
	quiet := slog.New(slog.DiscardHandler) // the agent repeats both steps, and logs their warnings
	host.UseMyCnfUser(ctx, t.cfg, quiet)
	host.SavePaths(ctx, t.cfg, quiet)
	if err := host.PrepareDirs(t.cfg); err != nil {
		return coded.Failed("prepare directories for mysqld's socket: %w", err)
	}
	run := host.StoredMysqldConfig(t.cfg)
	run.Account.Password = host.RandomHex(16)
	s := temporary.New(run, run.DataDir, run.LogFile, ".scratch", nil)
	if err = s.Start(ctx); err == nil {
		err = s.Replica.RepairGTIDs(ctx, source)
	}
	if err = errors.Join(err, temporary.Stop(s, !s.Process.Alive())); err != nil {
		return coded.Failed("record the replica's GTIDs (see %s): %w", run.LogFile, err)
	}
	t.before.RepairGTIDs = false
	return t.before.write(t.cfg)
}
