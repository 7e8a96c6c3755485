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
		"AddExecuted":              s.AddExecuted(ctx, set),
		"Barrier":                  s.Barrier(ctx, 1, 1),
		"BinlogBefore":             errOf(s.BinlogBefore(ctx, "binlog.000001")),
		"Blockers":                 errOf(s.Blockers(ctx)),
		"Channel":                  errOf(s.Channel(ctx)),
		"CompressLog":              s.CompressLog(ctx, true),
		"ConfigureSource":          s.ConfigureSource(ctx, 0),
		"DiscardReceived":          s.DiscardReceived(ctx),
		"Drain":                    errOf(s.Drain(ctx)),
		"DumpLoads":                errOf(s.DumpLoads(ctx)),
		"EnsureLocalAccount":       s.EnsureLocalAccount(ctx, "u", "p"),
		"EnsureReplicationAccount": s.EnsureReplicationAccount(ctx, "u", "p"),
		"Fence":                    s.Fence(ctx),
		"FenceQueued":              errOf(s.FenceQueued(ctx)),
		"FillGaps":                 s.FillGaps(ctx, set),
		"Follow":                   s.Follow(ctx, Source{}, false),
		"ForgetCluster":            s.ForgetCluster(ctx),
		"KeyringKeys":              errOf(s.KeyringKeys(ctx)),
		"KillDump":                 s.KillDump(ctx, "uuid", ""),
		"LockAccount":              s.LockAccount(ctx, "u", true),
		"LockedAccounts":           errOf(s.LockedAccounts(ctx)),
		"OpenWrites":               s.OpenWrites(ctx),
		"Origin":                   errOf(s.Origin(ctx)),
		"Position":                 errOf(s.Position(ctx)),
		"Profile":                  errOf(s.Profile(ctx)),
		"Rejoin":                   s.Rejoin(ctx, Source{}),
		"Replay":                   s.Replay(ctx, set, 0, nil),
		"ResetReplica":             s.ResetReplica(ctx),
		"SealReplica":              errOf(s.SealReplica(ctx)),
		"SetReplicaAck":            s.SetReplicaAck(ctx, false),
		"StopApplier":              s.StopApplier(ctx),
		"TakePurging":              errOf(s.TakePurging(ctx)),
		"UnlockEverywhere":         s.UnlockEverywhere(ctx, "u"),
		"UnloggedSessions":         errOf(s.UnloggedSessions(ctx)),
		"WaitExecuted":             errOf(s.WaitExecuted(ctx, set)),
	} {
		if !errors.Is(err, ErrNotRunning) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
