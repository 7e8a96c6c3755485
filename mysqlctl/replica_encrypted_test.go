package mysqlctl_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// encryptedReplica is a replica whose binary log can only be checked in a stream.
type encryptedReplica struct {
	*mysqltest.Node
	t       *testing.T
	ctx     context.Context
	primary *mysqltest.Node
	agent   *mysqlctl.Server
}

func newEncryptedReplica(t *testing.T) *encryptedReplica {
	encrypted := mysqltest.WithKeyring(t, filepath.Join(t.TempDir(), "keys"))
	r := &encryptedReplica{t: t, ctx: mysqltest.Ctx(t, 3*time.Minute), primary: mysqltest.Start(t, 1)[0]}
	r.Node = mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Mysqld, c.Options = encrypted.Mysqld, encrypted.Options })[0]
	mysqltest.Primary(t, 0, r.primary, r.Node)
	r.restartAgent()
	r.watch()
	return r
}

func (r *encryptedReplica) restartAgent() {
	agent := mysqlctl.New(r.Config, nil)
	r.t.Cleanup(func() { _ = agent.Connections.Close() })
	_, err := agent.Adopt(r.ctx)
	must(r.t, err)
	r.agent = agent
}

// watch streams the log to its end. It returns the mark that this has left, and removes it as a comparison would.
func (r *encryptedReplica) watch() string {
	began := sync.OnceValue(time.Now) // with the stream's first event
	ended := r.agent.Binlogs.WatchEncrypted(r.ctx, func() bool { return time.Since(began()) < time.Second })
	r.t.Log(ended)
	must(r.t, r.agent.Replica.WatchApplied(r.ctx))
	mark, _ := datadir.ReadUnverified(r.Config.DataDir)
	must(r.t, datadir.Trust(r.Config.DataDir, mark))
	return mark.String()
}

func (r *encryptedReplica) isSuspectedAtPromotion() bool {
	_, err := r.agent.Replica.CheckApplied(r.ctx)
	must(r.t, err)
	_, suspected := datadir.ReadSuspicion(r.Config.DataDir)
	return suspected
}

var gap = gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1")

//ha:run mysql=ci
func TestSkipIsFoundInAnEncryptedLog(t *testing.T) {
	r := newEncryptedReplica(t)
	must(t, r.primary.Binlogs.FillGaps(r.ctx, gap))
	must(t, r.primary.Insert(r.ctx, "applied"))
	sameRows(t, r.primary, r.Node)
	if mark := r.watch(); mark != "" || r.isSuspectedAtPromotion() {
		t.Fatalf("the replica is doubted after an empty transaction of the primary: %q", mark)
	}

	skipped := skipByHand(t, r.primary, r.Node)
	r.restartAgent()
	if !r.isSuspectedAtPromotion() {
		t.Error("a log that is not checked yet is trusted")
	}
	if mark := r.watch(); !strings.Contains(mark, "empty transaction as "+skipped) {
		t.Fatalf("the mark is %q", mark)
	}
	r.restartAgent()
	if mark := r.watch(); mark != "" {
		t.Errorf("the skip counts again after a comparison: %s", mark)
	}
}

//ha:run mysql=long
func TestDamageInAnEncryptedLogIsPassed(t *testing.T) {
	r := newEncryptedReplica(t)
	must(t, r.primary.Insert(r.ctx, "damaged"))
	sameRows(t, r.primary, r.Node)
	logs, err := filepath.Glob(r.Value("SELECT @@log_bin_basename") + ".0*")
	must(t, err)
	last := logs[len(logs)-1]
	before, err := os.Stat(last)
	must(t, err)
	r.Exec("FLUSH LOCAL BINARY LOGS")
	content, err := os.ReadFile(last)
	must(t, err)
	content[before.Size()-8] ^= 1
	must(t, os.WriteFile(last, content, 0o600))
	if mark := r.watch(); !strings.Contains(mark, "cannot be checked") {
		t.Fatalf("after the damage, the mark is %q", mark)
	}
	skipped := skipByHand(t, r.primary, r.Node)
	if mark := r.watch(); !strings.Contains(mark, "empty transaction as "+skipped) {
		t.Errorf("after a skip in the next log, the mark is %q", mark)
	}
}

//ha:run mysql=long
func TestFormerPrimaryIsNotDoubtedForItsEncryptedLog(t *testing.T) {
	r := newEncryptedReplica(t)
	must(t, r.agent.Replica.ResetReplica(r.ctx))
	r.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.own (v INT)")
	lastPolled := r.MustStatus().Executed
	must(t, r.agent.Binlogs.PassEncrypted(r.ctx, lastPolled))
	r.Exec("ALTER TABLE app.own ADD id SERIAL")
	must(t, r.agent.Binlogs.FillGaps(r.ctx, gap))
	must(t, r.agent.Replica.Follow(r.ctx, r.primary.Source(), false))
	must(t, r.agent.Binlogs.PassEncrypted(r.ctx, lastPolled))
	if mark := r.watch(); mark != "" {
		t.Errorf("the mark is %q", mark)
	}
}
