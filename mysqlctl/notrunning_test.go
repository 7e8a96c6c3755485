package mysqlctl

import (
	"errors"
	"testing"

	"ha/mysqlctl/gtid"
)

// Operations return ErrNotRunning before the first connection, when the server's flavor is not known yet.
func TestOperationsWithoutConnection(t *testing.T) {
	s, ctx := New(Config{DataDir: t.TempDir()}, nil), t.Context()
	set := gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1")
	errOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"AddExecuted":              s.Replica.AddExecuted(ctx, set),
		"Barrier":                  s.Primary.Barrier(ctx, 1, 1),
		"BinlogBefore":             errOf(s.Binlogs.BinlogBefore(ctx, "binlog.000001")),
		"Blockers":                 errOf(s.Primary.Blockers(ctx)),
		"Channel":                  errOf(s.Replica.Channel(ctx)),
		"CompressLog":              s.Monitor.CompressLog(ctx, true),
		"ConfigureSource":          s.Primary.ConfigureSource(ctx, 0),
		"DiscardReceived":          s.Replica.DiscardReceived(ctx),
		"Drain":                    errOf(s.Replica.Drain(ctx)),
		"DumpLoads":                errOf(s.Monitor.DumpLoads(ctx)),
		"EnsureLocalAccount":       s.Accounts.EnsureLocalAccount(ctx, "u", "p"),
		"EnsureReplicationAccount": s.Accounts.EnsureReplicationAccount(ctx, "u", "p"),
		"Fence":                    s.Primary.Fence(ctx),
		"FenceQueued":              errOf(s.Primary.FenceQueued(ctx)),
		"FillGaps":                 s.Binlogs.FillGaps(ctx, set),
		"Follow":                   s.Replica.Follow(ctx, Source{}, false),
		"ForgetCluster":            s.Cloner.ForgetCluster(ctx),
		"KeyringKeys":              errOf(s.Cloner.KeyringKeys(ctx)),
		"KillDump":                 s.Primary.KillDump(ctx, "uuid", ""),
		"LockAccount":              s.Accounts.LockAccount(ctx, "u", true),
		"LockedAccounts":           errOf(s.Accounts.LockedAccounts(ctx)),
		"OpenWrites":               s.Primary.OpenWrites(ctx),
		"Origin":                   errOf(s.Replica.Origin(ctx)),
		"Position":                 errOf(s.Replica.Position(ctx)),
		"Profile":                  errOf(s.Monitor.Profile(ctx)),
		"Rejoin":                   s.Replica.Rejoin(ctx, Source{}),
		"ResetReplica":             s.Replica.ResetReplica(ctx),
		"SealReplica":              errOf(s.Replica.SealReplica(ctx)),
		"SetReplicaAck":            s.Replica.SetReplicaAck(ctx, false),
		"StopApplier":              s.Replica.StopApplier(ctx),
		"TakePurging":              errOf(s.Binlogs.TakePurging(ctx)),
		"UnlockEverywhere":         s.Accounts.UnlockEverywhere(ctx, "u"),
		"UnloggedSessions":         errOf(s.Monitor.UnloggedSessions(ctx)),
		"WaitExecuted":             errOf(s.Replica.WaitExecuted(ctx, set)),
	} {
		if !errors.Is(err, ErrNotRunning) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
