package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/backup/objects"
	"ha/mysqlctl/logstore"
	"ha/mysqlctl/mysqltest"
)

// killedJobEnv passes a killedJob to the child process.
const killedJobEnv = "HA_TEST_KILLED_JOB"

// killedJob uploads the logs in Source to Store, merges the pieces, and prunes the files before Keep.
type killedJob struct {
	Source, Store, Work string
	Shipments           []logstore.Extent
	Keep                int
	KillAt              int // the number of the step at which the process is killed; 0 for none
}

// run prints the name of each phase that it begins.
func (j killedJob) run(t *testing.T, phases io.Writer) {
	ctx := mysqltest.Ctx(t, time.Minute)
	d := &destination{Stored: j.stored(), source: cutter{dir: Dir(j.Source), work: j.Work}}
	fmt.Fprintln(phases, "upload")
	for _, end := range j.Shipments {
		ok(t, d.extend(ctx, end))
		ok(t, d.putState(ctx, state{}))
	}
	fmt.Fprintln(phases, "merge")
	for _, after := range []time.Duration{0, time.Minute, 2 * mergedFor} {
		ok(t, d.tidy(ctx, time.Now().Add(after)))
	}
	fmt.Fprintln(phases, "prune")
	_, err := Prune(ctx, d.Stored, j.Keep)
	ok(t, err)
}

func (j killedJob) stored() *Stored {
	return NewStored(j.Store, noFiles{Dir(j.Store)}, &fatalStore{objects.Dir(j.Store), j.KillAt}, "")
}

// fatalStore sends SIGKILL to its process after a number of steps. A step ends halfway through writing an object,
// and after deleting one.
type fatalStore struct {
	objects.Store
	steps int
}

func (s *fatalStore) step() {
	if s.steps--; s.steps == 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

// Read is an empty reader that ends a step.
func (s *fatalStore) Read([]byte) (int, error) {
	s.step()
	return 0, io.EOF
}

func (s *fatalStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return s.Store.Put(ctx, name, io.MultiReader(io.LimitReader(r, size/2), s, r), size)
}

func (s *fatalStore) Delete(ctx context.Context, name string) error {
	defer s.step()
	return s.Store.Delete(ctx, name)
}

// A process is killed at each step of uploading, merging and pruning. The store never has a gap or loses a transaction
// that must be kept, and the next process completes the work.
//
//ha:run mysql=release suite=disasters HA_KILLS=1
func TestKilledAtEachStep(t *testing.T) {
	var job killedJob
	if text := os.Getenv(killedJobEnv); text != "" {
		ok(t, json.Unmarshal([]byte(text), &job))
		job.run(t, os.Stdout)
		return
	}
	if os.Getenv("HA_KILLS") == "" {
		t.Skip("make suite NAME=disasters runs it")
	}
	r := &shipRig{rig: newRig(t), spool: t.TempDir(), old: t.TempDir(), bucket: &flaky{Store: objects.Dir(t.TempDir())}}
	job = killedJob{Source: r.dir, Work: t.TempDir(), Keep: 3}
	for r.restart(nil); r.a.Status().end.Number < job.Keep+minFiles; {
		r.write(10, "row")
		job.Shipments = append(job.Shipments, r.a.Status().end)
	}
	r.stop()
	all, kept := r.transactions(r.files(r.Config.DataDir)), r.transactions(r.files(r.dir)[job.Keep-1:])

	var uploaded []byte
	kills := map[string]int{}
	for step := 1; ; step++ {
		job.Store = t.TempDir()
		phase := job.killAt(t, step)
		if phase == "" {
			break
		}
		kills[phase]++
		var got []byte
		if step > 1 { // the first step stores nothing
			got = r.transactions(r.fetched(job.stored()))
		}
		intact := bytes.Equal(got, all)
		switch phase {
		case "upload":
			intact, uploaded = bytes.HasPrefix(all, got) && bytes.HasPrefix(got, uploaded), got
		case "prune":
			intact = bytes.HasSuffix(all, got) && bytes.HasSuffix(got, kept)
		}
		if !intact {
			t.Fatalf("killed at step %d (%s), the store has the wrong %d of %d bytes", step, phase, len(got), len(all))
		}
		next := job
		for _, want := range []struct {
			keep int
			logs []byte
		}{{0, all}, {job.Keep, kept}} {
			if next.Keep = want.keep; phase == "prune" && want.keep == 0 {
				continue
			}
			next.run(t, io.Discard)
			if got := r.transactions(r.fetched(job.stored())); !bytes.Equal(got, want.logs) {
				t.Fatalf("resumed after step %d (%s), the store has %d bytes, want %d", step, phase, len(got), len(want.logs))
			}
		}
	}
	if t.Log("kills:", kills); len(kills) != 3 {
		t.Error("a phase was never interrupted")
	}
}

// killAt runs the job in a child process. It returns the phase in which that was killed, or "" if there are fewer steps.
func (j killedJob) killAt(t *testing.T, step int) string {
	j.KillAt = step
	text, err := json.Marshal(j)
	ok(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), killedJobEnv+"="+string(text))
	out, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	phases := strings.Fields(string(out))
	if cmd.ProcessState.ExitCode() != -1 || len(phases) == 0 {
		t.Fatalf("step %d: %v\n%s", step, err, out)
	}
	return phases[len(phases)-1]
}
