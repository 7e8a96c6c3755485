// This file checks that TestBubbleRandom notices deliberate faults in the agent. They exist only in a copy of the source,
// which the compiler reads in place of the original.

package agent

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var mutantSeeds = flag.Int("mutants", 0, "check that each mutant is caught within this number of seeds")

// The symptoms match the messages of the checks. A mutant must not count as caught by an unrelated failure.
const (
	lostRows     = `acknowledged rows are lost|has confirmed .* without`
	earlyAck     = `before syncing it`
	oldToken     = `the token of .* has gone back`
	longOutage   = `clients waited for`
	noRecovery   = `waited .* until the cluster|the state of a healthy cluster keeps changing`
	needlessStop = `\(L3\)`
)

// mutant replaces the text old in a file. In new, FAULT is true if this mutant is the one that is tested.
type mutant struct {
	name, file, old, new string
	symptom              string
}

var mutants = []mutant{
	// The agent's log.
	{"acknowledges before the sync", "acks/agentlog/receive.go", "	err := l.sync()\n	l.files.Unlock()",
		"	if FAULT && whole && a.due && a.on { _ = a.sendAck() }\n	err := l.sync()\n	l.files.Unlock()", earlyAck},
	{"never syncs the log", "../mysqlctl/binlog/writer.go", "	err := l.out.Flush()\n	if err == nil {\n		err = fsutil.Sync(",
		"	err := l.out.Flush()\n	if err == nil && !FAULT {\n		err = fsutil.Sync(", earlyAck},
	{"ignores a failed sync", "acks/agentlog/files.go", "if err := l.store.Sync(); err != nil {", "if err := l.store.Sync(); err != nil && !FAULT {", earlyAck},
	{"forgets how far the log reaches", "acks/agentlog/files.go", "	durable, err := l.marks.Durable()\n",
		"	durable, err := l.marks.Durable()\n	if FAULT { durable, err = logstore.Extent{}, nil }\n", lostRows},
	{"a damaged log is replaced silently", "acks/agentlog/verify.go", "if l.cfg.OnLost != nil {", "if l.cfg.OnLost != nil && !FAULT {", lostRows},
	{"a sealed witness reports no rows", "node/witness.go", "	case raftfsm.OpSeal:\n",
		"	case raftfsm.OpSeal:\n		if FAULT { a.Running = true; _, a.ServerUUID = l.Position(); return nil }\n", lostRows},

	// Acknowledging for mysqld.
	{"the position omits the agent's log", "acks/acks.go", "	if s.owner.text() != pos.ServerUUID {\n		return gtid.Set{}",
		"	if s.owner.text() != pos.ServerUUID || FAULT {\n		return gtid.Set{}", lostRows},
	{"a lost log can be sealed", "acks/acks.go", "	if s.lost.present() { // stop checks", "	if s.lost.present() && !FAULT { // stop checks", lostRows},
	{"a candidate is not fed from the log", "acks/feed_mysqld.go", "!pos.All().Contains(missing) {", "!pos.All().Contains(missing) && !FAULT {",
		`no replica has taken over`},
	{"a log is emptied while it is needed", "acks/run.go", "	return s.owner.text() == st.ServerUUID && !has.Ahead(",
		"	return !FAULT && s.owner.text() == st.ServerUUID && !has.Ahead(", lostRows},
	{"a stopping agent does not hand over", "acks/run.go", "	s.handBackAtShutdown(serving)\n", "	if !FAULT { s.handBackAtShutdown(serving) }\n", longOutage},
	{"a log's owner is not stored", "acks/statefile.go", "		err = n.path.Write([]byte(v.text))\n",
		"		if !FAULT { err = n.path.Write([]byte(v.text)) }\n", lostRows + "|" + longOutage},

	// Orders, leases and the fence.
	{"a token is not stored", "node/lease/token.go", "	if _, err := t.file.WriteAt(encodeSlot(seq, s), at); err != nil {",
		"	if FAULT {\n	} else if _, err := t.file.WriteAt(encodeSlot(seq, s), at); err != nil {", oldToken},
	{"a token is not synced", "node/lease/token.go", "func (f osTokenFile) Datasync() error { ", "func (f osTokenFile) Datasync() error { if FAULT { return nil }; ", oldToken},
	{"an old order runs", "node/executor.go", "case verdict == lease.Stale:", "case verdict == lease.Stale && !FAULT:", `has answered the old order`},
	{"a lease is not stored", "node/lease/lease.go", "	if !l.writing.TryLock() {", "	if FAULT || !l.writing.TryLock() {", longOutage + "|" + needlessStop},
	{"a lease lasts twice as long", "node/lease/lease.go", "	l.deadline = sentAt + d\n", "	if FAULT { d *= 2 }\n	l.deadline = sentAt + d\n",
		`still writable after its lease`},
	{"the fence shuts mysqld down", "node/supervisor/kill.go", "	return sendKill(ctx, s.md)\n",
		"	if FAULT { _ = s.md.Stop(ctx) }\n	return sendKill(ctx, s.md)\n", lostRows},
	{"a server that is stuck in its crash is left alone", "node/supervisor/kill.go", "if s.md.Process.Crashing() && !s.md", "if !FAULT && s.md.Process.Crashing() && !s.md", noRecovery},
	{"a seal reports only executed rows", "node/seal.go", "	a.Received = pos.Received\n",
		"	if FAULT { pos.Received = pos.Executed }\n	a.Received = pos.Received\n", lostRows + "|" + noRecovery},
	{"an order to acknowledge is inverted", "node/orders.go", "e.followInOrder(ctx, src, o.Ack)", "e.followInOrder(ctx, src, o.Ack != FAULT)", noRecovery},

	// Past faults, with the commit that fixed them.
	{"9e182a8c: the mark of a lost log is inside the log", "acks/lost.go", "	lost := readMark(statefile.LogLost.At(dir + lostSuffix))\n",
		"	if FAULT { return readMark(statefile.OldLogLost.In(dir)) }\n	lost := readMark(statefile.LogLost.At(dir + lostSuffix))\n", lostRows},
	{"9e182a8c: a log without an owner is trusted", "acks/lost.go", "has.IsEmpty() || s.owner.text() != \"\" {", "has.IsEmpty() || s.owner.text() != \"\" || FAULT {", lostRows},
	{"92a97145: a MyISAM change is acknowledged before mysqld has it", "acks/agentlog/receive.go", "e.Nontransactional && await != nil", "!FAULT && e.Nontransactional && await != nil",
		`before its mysqld has received it`},
	{"857e83a2: the position omits the last acknowledgements", "acks/agentlog/agentlog.go", "	if len(l.seen.recent) == 0 {", "	if len(l.seen.recent) == 0 || FAULT {", lostRows},
	{"3aca97cb: discarded rows are not required", "node/received/tracker.go", "	if !pos.All().Contains(t.record.Set) {", "	if !pos.All().Contains(t.record.Set) && !FAULT {", lostRows},
	{"1b1eae20: a relay log is discarded unnoticed", "node/received/tracker.go", "	if last.Path == \"\" {", "	if last.Path == \"\" || FAULT {", lostRows},
}

// mutatedSources returns the files that the mutants change or add, by their path.
func mutatedSources(t *testing.T) map[string]string {
	sources := map[string]string{}
	for _, m := range mutants {
		if _, read := sources[m.file]; !read {
			text, err := os.ReadFile(m.file)
			if err != nil {
				t.Fatal(err)
			}
			sources[m.file] = string(text)
		}
		if n := strings.Count(sources[m.file], m.old); n != 1 {
			t.Fatalf("%s: %s has %q %d times", m.name, m.file, m.old, n)
		}
		changed := strings.ReplaceAll(m.new, "FAULT", "(testedMutant == "+strconv.Quote(m.name)+")")
		sources[m.file] = strings.Replace(sources[m.file], m.old, changed, 1)
		dir := filepath.Dir(m.file)
		sources[filepath.Join(dir, "mutant.go")] = fmt.Sprintf("package %s\nimport \"os\"\nvar testedMutant = os.Getenv(\"HA_MUTANT\")\n", filepath.Base(dir))
	}
	return sources
}

// buildWith returns a test binary of this package that was compiled from other sources.
func buildWith(t *testing.T, sources map[string]string) string {
	dir, replace := t.TempDir(), map[string]string{}
	for path, text := range sources {
		replace[path] = filepath.Join(dir, strconv.Itoa(len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "agent.test")
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(overlay, list, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

//ha:run none=test
//ha:run none=release idle -mutants=400
func TestAgentMutants(t *testing.T) {
	sources := mutatedSources(t)
	if *mutantSeeds == 0 {
		return
	}
	binary := buildWith(t, sources)
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			symptom := regexp.MustCompile(`_test\.go:\d+: .*(` + m.symptom + `).*`)
			for seed := 1; seed <= *mutantSeeds; seed++ {
				run := exec.CommandContext(t.Context(), binary, "-test.run=^TestBubbleRandom$", "-test.cpu=1", fmt.Sprint("-random.from=", seed), "-random.seeds=1")
				run.Env = append(os.Environ(), "HA_MUTANT="+m.name)
				out, _ := run.CombinedOutput() // a failure shows in the output
				if found := symptom.Find(out); found != nil {
					t.Logf("seed %d: %.200s", seed, found)
					return
				}
			}
			t.Errorf("not caught within %d seeds", *mutantSeeds)
		})
	}
}
