package node

import (
	"context"
	"testing"
	"time"

	"ha/agent/node/mysqld"
	"ha/agent/node/nodetest"
	"ha/raftfsm"
)

// progressingMysqld keeps making progress while it starts.
type progressingMysqld struct{ *nodetest.Server }

func (progressingMysqld) Starting(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

// A start that makes progress may outlast its timeout, and reports show its duration.
func TestStartWithProgressOutlastsTimeout(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.StartTimeout = 10 * time.Second
		b.cfg.Mysqld = nodetest.Parts(progressingMysqld{b.md})
		b.md.Set(func(f *nodetest.State) { f.StartFor = 2 * time.Minute })
		b.begin()
		time.Sleep(time.Minute)
		if r := b.co.last(); r.Mysqld != raftfsm.MysqldStarting || r.HungFor < 58*time.Second || r.MysqldErr != "" {
			t.Errorf("after a minute: %s for %s, %q", r.Mysqld, r.HungFor, r.MysqldErr)
		}
		b.within(2*time.Minute, "up", b.n.sup.IsUp)
		if b.md.Did("Kill") {
			t.Error("it was killed")
		}
	})
}

// A copy does not wait for hours until mysqld has recovered the data that it replaces.
func TestCopyDoesNotWaitForALongStart(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.cfg.StartTimeout = 20 * time.Second
		b.cfg.Mysqld = nodetest.Parts(progressingMysqld{b.md})
		scratch := nodetest.New(t)
		b.cfg.Scratch = func(string) *mysqld.Server { return nodetest.Parts(scratch) }
		b.md.Set(func(f *nodetest.State) { f.StartFor = 100 * time.Hour })
		scratch.Set(func(f *nodetest.State) {
			f.OnClone = func(_ context.Context, dir string) error {
				b.md.Set(func(f *nodetest.State) { f.StartFor = time.Second }) // the copy's
				return nodetest.CloneFiles(dir)
			}
		})
		b.begin()
		time.Sleep(time.Second)
		b.mustOrder(rebuildOrder(1, 19))
		if r := b.ended(19); !r.Done {
			t.Errorf("%+v", r)
		}
		if b.data() != "new" || !scratch.Did("Clone") {
			t.Errorf("data %q, the temporary server did %s", b.data(), scratch.Effects())
		}
	})
}
