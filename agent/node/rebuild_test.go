package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/nodetest"
	"ha/agent/node/rebuild"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func rebuildOrder(step, lease uint64) raftfsm.Order {
	return raftfsm.Order{Token: tok(2, 20, step), Op: raftfsm.OpRebuild, Lease: lease, Source: source("n2")}
}

// next is a token that is greater than the stored one.
func (b *bench) next() raftfsm.Token {
	t := b.n.tokens.Now().Token
	t.Step++
	return t
}

// ended waits for the rebuild under a lease to end. Like a coordinator, it orders the swap of a ready
// copy, and cancels the rebuild if the agent refuses.
func (b *bench) ended(lease uint64) raftfsm.RebuildReport {
	b.t.Helper()
	var last raftfsm.RebuildReport
	b.within(5*time.Minute, "rebuild ended", func() bool {
		r := b.co.last().Rebuild
		if r != nil && r.Index == lease && r.Phase == raftfsm.CopyReady && r.Err == "" {
			a := b.order(raftfsm.Order{Token: b.next(), Op: raftfsm.OpSwap, Lease: lease})
			if a.Code == coded.CodeFailed {
				b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpEndRebuild, Lease: lease})
			}
		}
		if r == nil || r.Index != lease || !r.Done && r.Err == "" {
			return false
		}
		last = *r
		return true
	})
	return last
}

func (b *bench) data() string {
	content, _ := os.ReadFile(filepath.Join(b.md.Dir, "ibdata1"))
	return string(content)
}

func (b *bench) oldData() {
	b.t.Helper()
	if err := os.MkdirAll(filepath.Join(b.md.Dir, "mysql"), 0o750); err != nil {
		b.t.Fatal(err)
	}
	for _, name := range []string{"ibdata1", "mysql.ibd"} {
		if err := os.WriteFile(filepath.Join(b.md.Dir, name), []byte("old"), 0o600); err != nil {
			b.t.Fatal(err)
		}
	}
}

func (b *bench) leftovers() []string {
	b.t.Helper()
	found, err := filepath.Glob(b.md.Dir + ".*")
	if err != nil {
		b.t.Fatal(err)
	}
	return found
}

// A rebuild whose swap fails ends even if the coordinator misses the answer, which frees its lease,
// donor and disk space.
func TestFailedSwapEndsTheRebuild(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		b.mustOrder(rebuildOrder(1, 19))
		b.within(time.Minute, "ready", func() bool {
			r := b.co.last().Rebuild
			return r != nil && r.Phase == raftfsm.CopyReady
		})
		// As on a full disk, the position of the old data cannot be recorded.
		if err := os.MkdirAll(filepath.Join(b.md.Dir, "ha.replaced", "x"), 0o700); err != nil {
			t.Fatal(err)
		}
		if a := b.order(raftfsm.Order{Token: b.next(), Op: raftfsm.OpSwap, Lease: 19}); a.Code != coded.CodeFailed {
			t.Errorf("%+v", a)
		}
		b.within(time.Minute, "the copy has ended", func() bool {
			r := b.co.last().Rebuild
			return r.Done || r.Err != ""
		})
		if r := b.co.last().Rebuild; r.Done || strings.Count(r.Err, "file exists") != 1 {
			t.Errorf("%+v", r)
		}
		b.within(time.Minute, "mysqld runs on the old data, and no leftovers remain", func() bool {
			return b.n.sup.IsUp() && b.data() == "old" && len(b.leftovers()) == 0
		})
	})
}

func TestRebuild(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.AwaitArchived = func(_ context.Context, set gtid.Set) {
			if !b.md.Did("SealReplica") || b.md.Did("StopFast") || !set.Equal(b.md.CurrentPosition().All()) {
				t.Errorf("the archive is waited for, to have %s, after %s", set, b.md.Effects())
			}
			b.md.Set(func(f *nodetest.State) { f.Log = append(f.Log, "archived") })
		}
		b.oldData()
		b.up()
		b.md.Set(func(f *nodetest.State) {
			f.OnClone = func(ctx context.Context, dir string) error {
				if !wait.Sleep(ctx, 10*time.Second) {
					return ctx.Err()
				}
				return nodetest.CloneFiles(dir)
			}
		})
		b.md.Forget()
		began := time.Now()
		b.mustOrder(rebuildOrder(1, 19))
		if time.Since(began) > time.Second {
			t.Error("the order was answered late")
		}
		b.within(2*time.Second, "progress", func() bool {
			r := b.co.last().Rebuild
			return r != nil && r.Phase == "copy" && r.Bytes == 5 && r.Total == 10
		})
		b.mustOrder(rebuildOrder(2, 19)) // the same lease again
		if r := b.ended(19); !r.Done || r.Err != "" {
			t.Fatalf("%+v", r)
		}
		if got := b.md.Effects(); got != "Clone SealReplica archived StopFast Start DiscardReceived" {
			t.Errorf("did %s", got)
		}
		if b.data() != "new" || len(b.leftovers()) != 1 || !b.n.sup.IsUp() || b.n.tokens.Now().Role != lease.RoleNone {
			t.Errorf("data %q, leftovers %v", b.data(), b.leftovers())
		}
		o := rebuildOrder(3, 19) // done is done
		o.Token = b.next()
		b.mustOrder(o)
		time.Sleep(time.Minute)
		if strings.Count(b.md.Effects(), "Clone") != 1 {
			t.Error("copied twice")
		}
	})
}

// The account of a new member may come to the donor a moment after the order.
func TestRebuildWaitsForItsAccount(t *testing.T) {
	for refusals, ok := range map[int]bool{3: true, 1000: false} {
		inBubble(t, func(b *bench) {
			b.oldData()
			b.up()
			b.md.Set(func(f *nodetest.State) {
				f.OnClone = func(_ context.Context, dir string) error {
					if refusals--; refusals >= 0 {
						_ = os.MkdirAll(dir, 0o750)
						return fmt.Errorf("test: %w", mysqlctl.ErrDenied)
					}
					return nodetest.CloneFiles(dir)
				}
			})
			began := time.Now()
			b.mustOrder(rebuildOrder(1, 19))
			if r := b.ended(19); r.Done != ok || time.Since(began) > rebuild.DeniedFor+time.Minute {
				t.Errorf("%+v", r)
			}
		})
	}
}

// A copy that a frozen donor holds is ended with the server that makes it. An agent's is a value that
// cannot be compared.
func TestAbandonedCopyKills(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Mysqld = nodetest.Parts(struct {
			*nodetest.Server
			_ func()
		}{Server: b.md})
		b.oldData()
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Fail["Clone"] = mysqlctl.ErrAbandoned })
		b.mustOrder(rebuildOrder(1, 19))
		if r := b.ended(19); r.Err == "" || !b.md.Did("Kill") || b.data() != "old" {
			t.Errorf("%+v, %s, data %q", r, b.md.Effects(), b.data())
		}
	})
}

// A failed copy leaves the data unchanged, and no leftovers.
func TestRebuildFails(t *testing.T) {
	for name, change := range map[string]func(*bench, *nodetest.State){
		"clone fails": func(_ *bench, f *nodetest.State) { f.Fail["Clone"] = errTest },
		"incomplete": func(_ *bench, f *nodetest.State) {
			f.OnClone = func(_ context.Context, dir string) error { return os.MkdirAll(dir, 0o750) }
		},
		"mysqld dies": func(b *bench, f *nodetest.State) {
			f.OnClone = func(ctx context.Context, dir string) error {
				_ = os.MkdirAll(dir, 0o750)
				b.md.Crash()
				return errTest
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				b.up()
				b.md.Set(func(f *nodetest.State) { change(b, f) })
				b.mustOrder(rebuildOrder(1, 19))
				if r := b.ended(19); r.Err == "" || r.Done {
					t.Errorf("%+v", r)
				}
				b.within(time.Minute, "up", b.n.sup.IsUp)
				if b.data() != "old" || len(b.leftovers()) != 0 {
					t.Errorf("data %q, leftovers %v", b.data(), b.leftovers())
				}
			})
		})
	}
}

// Another lease ends the copy that is being made.
func TestRebuildUnderAnotherLease(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		var first = true
		b.md.Set(func(f *nodetest.State) {
			f.OnClone = func(ctx context.Context, dir string) error {
				if first {
					first = false
					_ = os.MkdirAll(dir, 0o750)
					<-ctx.Done()
					return ctx.Err()
				}
				return nodetest.CloneFiles(dir)
			}
		})
		b.mustOrder(rebuildOrder(1, 19))
		time.Sleep(time.Second)
		b.mustOrder(rebuildOrder(2, 21))
		if r := b.ended(21); !r.Done {
			t.Errorf("%+v", r)
		}
		if b.data() != "new" {
			t.Errorf("data %q", b.data())
		}
	})
}

// An agent that ends while it copies leaves leftovers; the next one removes them.
func TestRebuildEndsWithTheAgent(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		b.md.Set(func(f *nodetest.State) {
			f.OnClone = func(ctx context.Context, dir string) error {
				_ = os.MkdirAll(dir, 0o750)
				<-ctx.Done()
				return ctx.Err()
			}
		})
		b.mustOrder(rebuildOrder(1, 19))
		time.Sleep(time.Second)
		b.end()
		b.md.Crash()
		b.begin()
		b.within(10*time.Second, "up", b.n.sup.IsUp)
		if b.data() != "old" || len(b.leftovers()) != 0 || b.n.Report().Rebuild != nil {
			t.Errorf("data %q, leftovers %v", b.data(), b.leftovers())
		}
	})
}

func TestRebuildRefused(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		b.lead(2)
		if a := b.order(raftfsm.Order{Token: tok(2, 30, 1), Op: raftfsm.OpRebuild, Lease: 30, Source: source("n2")}); a.OK {
			t.Errorf("of the primary: %+v", a)
		}
		// The order is of a later epoch, but the server is still writable.
		if a := b.order(raftfsm.Order{Token: tok(3, 30, 1), Op: raftfsm.OpRebuild, Lease: 30, Source: source("n2")}); a.OK {
			t.Errorf("of a writable server: %+v", a)
		}
		if a := b.order(raftfsm.Order{Token: tok(3, 30, 2), Op: raftfsm.OpRebuild, Source: source("n2")}); a.OK {
			t.Errorf("without a lease: %+v", a)
		}
		if b.md.Did("Clone") || b.data() != "old" {
			t.Error("copied")
		}
	})
}

// A deposed, read-only primary is rebuilt. A node that is promoted during the copy keeps its data,
// whether or not it became writable.
func TestRebuildOfAFormerPrimary(t *testing.T) {
	for _, change := range []string{"none", "promoted", "opened"} {
		promoted, opened := change != "none", change == "opened"
		inBubble(t, func(b *bench) {
			b.oldData()
			b.up()
			b.lead(1)
			b.mustOrder(raftfsm.Order{Token: tok(1, 15, 1), Op: raftfsm.OpSeal, Former: true})
			time.Sleep(time.Second) // a poll in progress has still found it writable
			b.md.Set(func(f *nodetest.State) {
				f.OnClone = func(ctx context.Context, dir string) error {
					if !wait.Sleep(ctx, 10*time.Second) {
						return ctx.Err()
					}
					return nodetest.CloneFiles(dir)
				}
			})
			b.mustOrder(rebuildOrder(1, 19))
			if opened {
				b.lead(3)
			} else if promoted { // not yet granted
				b.order(raftfsm.Order{Token: tok(3, 30, 1), Op: raftfsm.OpPromote, K: 1})
			}
			r := b.ended(19)
			if r.Done == promoted || (b.data() == "old") != promoted || b.open() != opened {
				t.Errorf("%s: %+v, data %q", change, r, b.data())
			}
		})
	}
}

// If mysqld does not start on the data, a temporary server makes the copy.
func TestRebuildOfBrokenData(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		scratch := nodetest.New(t)
		var at string
		b.cfg.Scratch = func(dir string) *mysqld.Server {
			at = dir
			return nodetest.Parts(scratch)
		}
		b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest })
		scratch.Set(func(f *nodetest.State) {
			f.OnClone = func(_ context.Context, dir string) error {
				b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Start") }) // the copy is sound
				return nodetest.CloneFiles(dir)
			}
		})
		b.begin()
		time.Sleep(10 * time.Second)
		b.mustOrder(rebuildOrder(1, 19))
		if r := b.ended(19); !r.Done {
			t.Errorf("%+v", r)
		}
		if got := scratch.Effects(); got != "Initialize Start Clone Kill" || !strings.HasPrefix(at, b.md.Dir+".clone") {
			t.Errorf("the temporary server on %s did %s", at, got)
		}
		if b.data() != "new" || !b.n.sup.IsUp() || len(b.leftovers()) != 1 {
			t.Errorf("data %q, leftovers %v", b.data(), b.leftovers())
		}
	})
}

func TestRebuildOfBrokenDataWithoutHelp(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest })
		b.begin()
		time.Sleep(10 * time.Second)
		b.mustOrder(rebuildOrder(1, 19))
		if r := b.ended(19); !strings.Contains(r.Err, errTest.Error()) || b.data() != "old" {
			t.Errorf("%+v, data %q", r, b.data())
		}
	})
}

// The swap is undone if the copy lacks transactions or mysqld does not start on it, even by an agent
// that started after the swap.
func TestCopyIsTakenBack(t *testing.T) {
	good, more := gtid.MustParse(otherUUID+":1-10"), gtid.MustParse(otherUUID+":1-11")
	for name, tc := range map[string]struct {
		floor            gtid.Set
		refuses, restart bool
		err              string
	}{
		"good":                   {good, false, false, ""},
		"good, restart":          {good, false, true, ""},
		"lacks some":             {more, false, false, "the copy lacks transactions " + otherUUID + ":11"},
		"lacks some, restart":    {more, false, true, "the copy lacks transactions " + otherUUID + ":11"},
		"does not open":          {good, true, false, "does not start on the copy"},
		"does not open, restart": {good, true, true, "does not start"}, // on the copy, or any more: it may have been taken back before
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				b.up()
				b.md.Set(func(f *nodetest.State) {
					f.StartFor = 20 * time.Second
					f.OnClone = func(_ context.Context, dir string) error {
						if tc.refuses {
							b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest })
						}
						return nodetest.CloneFiles(dir)
					}
				})
				o := rebuildOrder(1, 19)
				o.Keep = tc.floor
				b.mustOrder(o)
				if tc.restart {
					b.within(time.Minute, "copied", func() bool {
						r := b.co.last().Rebuild
						return r != nil && r.Phase == raftfsm.CopyReady
					})
					b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpSwap, Lease: 19})
					b.end()
					b.md.Crash()
					b.begin()
					again := rebuildOrder(1, 19)
					again.Token, again.Keep = b.next(), more // of a later epoch
					b.mustOrder(again)
				}
				r := b.ended(19)
				if tc.err == "" && (!r.Done || b.data() != "new") || tc.err != "" && (!strings.Contains(r.Err, tc.err) || b.data() != "old" || len(b.leftovers()) > 0) {
					t.Errorf("%+v, data %q, leftovers %v", r, b.data(), b.leftovers())
				}
			})
		})
	}
}

// Old data are removed once the copy is known to contain them, also if their position was read
// offline. Unreadable data are kept.
func TestOldDataOfADeadServer(t *testing.T) {
	errant := gtid.MustParse(ownUUID + ":1-3")
	for name, tc := range map[string]struct {
		change func(*nodetest.State)
		why    string // they are kept; empty: removed
	}{
		"nothing of its own": {func(*nodetest.State) {}, ""},
		"errant":             {func(f *nodetest.State) { f.Logged = f.Logged.Union(errant) }, "the rebuilt server lacks: " + errant.String()},
		"received":           {func(f *nodetest.State) { f.Received = errant }, "the rebuilt server lacks: " + errant.String()},
		"unreadable":         {func(f *nodetest.State) { f.Fail["OfflinePosition"] = errTest }, "could not be read"},
		"relay unreadable":   {func(f *nodetest.State) { f.Fail["OfflineReceived"] = errTest }, "could not be read"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				scratch := nodetest.New(t)
				b.cfg.Scratch = func(string) *mysqld.Server { return nodetest.Parts(scratch) }
				b.md.Set(func(f *nodetest.State) {
					f.Fail["Start"] = errTest
					tc.change(f)
				})
				scratch.Set(func(f *nodetest.State) {
					f.OnClone = func(_ context.Context, dir string) error {
						b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Start") })
						return nodetest.CloneFiles(dir)
					}
				})
				b.begin()
				time.Sleep(10 * time.Second)
				b.mustOrder(rebuildOrder(1, 19))
				if r := b.ended(19); !r.Done {
					t.Fatalf("%+v", r)
				}
				b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpFollow, Source: source("n2")})
				time.Sleep(time.Minute)
				r := b.n.Report()
				if tc.why == "" && (len(b.leftovers()) > 0 || r.OldWhy != "") || tc.why != "" && (len(b.leftovers()) != 1 || !strings.Contains(r.OldWhy, tc.why)) {
					t.Errorf("%v, %q", b.leftovers(), r.OldWhy)
				}
				if tc.why != "" && !strings.HasSuffix(r.OldWhy, b.md.Dir+".old") {
					t.Errorf("%q does not name the directory", r.OldWhy)
				}
			})
		})
	}
}

// An interrupted swap is completed when mysqld starts or the order is repeated. The moved files are not
// mistaken for older data.
func TestInterruptedSwapIsCompleted(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		b.mustOrder(rebuildOrder(1, 19))
		b.within(time.Minute, "copied", func() bool {
			r := b.co.last().Rebuild
			return r != nil && r.Phase == raftfsm.CopyReady
		})
		ctx, cancel := context.WithCancel(b.t.Context())
		defer cancel()
		b.md.Set(func(f *nodetest.State) {
			f.After["StopFast"] = func(f *nodetest.State) {
				delete(f.After, "StopFast")
				if err := os.Rename(f.Dir, f.Dir+".old"); err != nil {
					t.Error(err)
				}
				cancel()
			}
		})
		if a := b.n.Execute(ctx, raftfsm.Order{Token: b.next(), To: "n1", Op: raftfsm.OpSwap, Lease: 19}); a.OK {
			t.Errorf("%+v", a)
		}
		if r := b.ended(19); !r.Done || b.data() != "new" || b.md.Did("Initialize") {
			t.Errorf("%+v, %q, %s", r, b.data(), b.md.Effects())
		}
		if old, err := os.ReadFile(b.md.Dir + ".old/ibdata1"); string(old) != "old" {
			t.Errorf("old data %q: %v", old, err)
		}
	})
}

// Every crash point of the swap, as the next run of an agent finds it.
func TestRebuildCrashPoints(t *testing.T) {
	for _, step := range []string{"copy", "verify", "name", "discard", "away", "in", "clean"} {
		t.Run(step, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				b.up()
				place := b.n.place
				place.Step = func(next string) error {
					if next == step {
						return errTest
					}
					return nil
				}
				if err := place.Prepare(); err != nil {
					t.Fatal(err)
				}
				err := place.Take(b.t.Context(), func(_ context.Context, dir string) error { return nodetest.CloneFiles(dir) })
				if err == nil {
					err = place.Swap()
				}
				if err == nil {
					t.Fatal("no crash")
				}
				b.end()
				b.md.Crash()
				b.begin()
				b.within(10*time.Second, "up", b.n.sup.IsUp)
				if got := b.data(); got != "old" && got != "new" {
					t.Errorf("data %q", got)
				}
				for _, left := range b.leftovers() {
					if !strings.HasSuffix(left, ".old") {
						t.Errorf("left: %s", left)
					}
				}
			})
		})
	}
}

// The coordinator may order a rebuild before the agent has reported why there must be none.
func TestRebuildChecksForObstaclesItself(t *testing.T) {
	inBubble(t, func(b *bench) {
		const why = "undo logs elsewhere"
		b.oldData()
		b.cfg.NoCopy = func() string { return why }
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpRebuild, Lease: 5, Source: &raftfsm.Source{Host: "donor", Port: 3306}})
		time.Sleep(5 * time.Second)
		if got := b.co.last().Rebuild; got == nil || got.Err != why {
			t.Errorf("the rebuild: %+v", got)
		}
	})
}

// withMyISAM is a data directory with a table that CLONE does not copy.
type withMyISAM struct{ mysqld.Files }

func (withMyISAM) Uncloned(context.Context) ([]string, error) {
	return []string{"shop.t (MyISAM)"}, nil
}

// A server that its agent has to start is never reported as a complete source for CLONE if it is none.
func TestUnclonedTablesAreKnownWhenMysqldStarts(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Mysqld.Files = withMyISAM{b.cfg.Mysqld.Files}
		b.begin()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpStart})
		time.Sleep(time.Second)
		r := b.co.last()
		named := slices.ContainsFunc(r.Engines, func(e raftfsm.EngineReport) bool { return e.SkippedTables != "" })
		if r.Mysqld != raftfsm.MysqldRunning || !named {
			t.Errorf("mysqld is %s, with the engines %+v", r.Mysqld, r.Engines)
		}
	})
}
