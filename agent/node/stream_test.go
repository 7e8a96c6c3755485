package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/agent/node/mysqld"
	"ha/agent/node/nodetest"
	"ha/agent/node/rebuild"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// A copy made by an external tool is installed like a clone, also if mysqld does not start on the old
// data. A failed or stalled copy leaves the data unchanged.
func TestRebuildByATool(t *testing.T) {
	for how, ok := range map[string]bool{"good": true, "broken data": true, "in place": true, "fails": false, "stalls": false} {
		t.Run(how, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				b.cfg.Scratch = func(string) *mysqld.Server {
					t.Error("a temporary server was started")
					return nodetest.Parts(nodetest.New(t))
				}
				b.cfg.Stream = func(ctx context.Context, o raftfsm.Order, dir string, progress func(mysqlctl.CloneProgress)) error {
					b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Start") }) // the copy is sound
					if o.Engine != raftfsm.EngineXtraBackup || o.Source.Node != "n2" {
						t.Errorf("asked for %+v", o)
					}
					progress(mysqlctl.CloneProgress{Done: 5, Estimate: 10})
					switch how {
					case "fails":
						return errTest
					case "stalls":
						for wait.Sleep(ctx, time.Second) {
							progress(mysqlctl.CloneProgress{Done: 5, Estimate: 10})
						}
						return ctx.Err()
					}
					if r := b.n.rebuild.Report(); r.Phase != raftfsm.CopyRunning {
						t.Errorf("while it copies: %+v", r)
					}
					progress(mysqlctl.CloneProgress{Stage: rebuild.PhaseVerify})
					if r := b.n.rebuild.Report(); r.Phase != rebuild.PhaseVerify || r.Bytes != 5 || r.Total != 10 {
						t.Errorf("when all has come: %+v", r)
					}
					return nodetest.CloneFiles(dir)
				}
				if how == "broken data" {
					b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest })
					b.begin()
				} else {
					b.up()
				}
				b.md.Forget()
				o := rebuildOrder(1, 19)
				o.Engine, o.InPlace = raftfsm.EngineXtraBackup, how == "in place"
				o.Source.Node = "n2"
				b.mustOrder(o)
				r := b.ended(19)
				want := map[bool]string{true: "new", false: "old"}[ok]
				if r.Done != ok || (r.Err == "") != ok || b.data() != want || b.md.Did("Clone") || r.Bytes != 5 {
					t.Errorf("%+v, data %q, did %s", r, b.data(), b.md.Effects())
				}
				b.within(10*time.Second, "up", b.n.sup.IsUp)
			})
		})
	}
}

// A server that an earlier agent started on a copy is killed before the copy is removed.
func TestServerOnAnUnfinishedCopyIsKilled(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		left := nodetest.New(t)
		left.Set(func(f *nodetest.State) { f.Run() })
		unfinished := filepath.Join(b.md.Dir+".clone", "data")
		if err := os.MkdirAll(unfinished, 0o750); err != nil {
			t.Fatal(err)
		}
		b.cfg.Scratch = func(dir string) *mysqld.Server {
			if dir != unfinished {
				t.Errorf("looked for a server on %s", dir)
			}
			if _, err := os.Stat(dir); err != nil {
				t.Errorf("its data are gone already: %v", err)
			}
			return nodetest.Parts(left)
		}
		b.up()
		if !left.Did("Kill") || b.data() != "old" || len(b.leftovers()) != 0 {
			t.Errorf("it did %s; data %q, leftovers %v", left.Effects(), b.data(), b.leftovers())
		}
	})
}

func TestRebuildByAnUnknownTool(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		o := rebuildOrder(1, 19)
		o.Engine = raftfsm.EngineXtraBackup
		if a := b.order(o); a.OK || a.Code != coded.CodeFailed {
			t.Errorf("%+v", a)
		}
	})
}
