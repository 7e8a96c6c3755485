package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wait"
)

const pollInterval = time.Second

// Job is one run of a hook of the chart.
type Job struct {
	Release
	kube    *apiServer
	out     io.Writer
	printed []string
	// state is the Secret with the cluster's secret. Its annotations record what earlier jobs have done.
	state object
}

// The annotations of [Job.state]. The StatefulSets have checksumKey and storageKey.
const (
	checksumKey   = "ha/checksum"        // of the values that were last prepared
	triedKey      = "ha/server-checksum" // of the last server that started in a trial
	restoreKey    = "ha/restore"
	storageKey    = "ha/storage"
	serversKey    = "ha/statefulset" // its UID
	versionKey    = "ha/version"     // of the primary after the last update
	productKey    = "ha/product"
	generationKey = "ha/secret-generation"
)

// NewJob returns a job that prints its progress to out.
func NewJob(r Release, out io.Writer) (*Job, error) {
	kube, err := inCluster()
	return &Job{Release: r, kube: kube, out: out}, err
}

// Prepare creates the missing Secrets, checks the new configuration, and removes the members whose pods are about to go.
func (j *Job) Prepare(ctx context.Context) error {
	return j.run(ctx, j.check, j.tryServer,
		func(ctx context.Context) error { return j.advance(ctx, (*view).nextRemoval) },
		func(ctx context.Context) error { return j.record(ctx, checksumKey, j.Checksum) })
}

// Apply replaces the outdated pods, waits until all work, and applies the values that the cluster stores itself.
func (j *Job) Apply(ctx context.Context) error {
	return j.run(ctx, j.awaitRelease,
		func(ctx context.Context) error { return j.advance(ctx, (*view).nextUpdate) },
		j.recordData, j.rotateSecret, j.awaitRouters, j.configureBackups)
}

// waiting is an error after which a step is repeated. A reason that the step has not given before counts as progress.
type waiting struct {
	reason string
	cause  error
}

func (w waiting) Unwrap() error { return w.cause }
func (w waiting) Error() string {
	if w.cause == nil {
		return w.reason
	}
	return w.reason + ": " + w.cause.Error()
}

// run repeats each step until it succeeds, fails, or stops making progress.
func (j *Job) run(ctx context.Context, steps ...func(context.Context) error) error {
	limit := time.Duration(j.StallMinutes) * time.Minute
	for _, step := range steps {
		seen, progressed := map[string]bool{}, time.Now()
		for err := step(ctx); err != nil; err = step(ctx) {
			switch w, waits := errors.AsType[waiting](err); {
			case !waits:
				return err
			case !seen[w.reason]:
				seen[w.reason], progressed = true, time.Now()
				j.printOnce(w.Error())
			case time.Since(progressed) > limit:
				return coded.Timeout("stopped after %s without progress: %w", limit, w).
					WithHint("See `kubectl get pods` and `ha status`. Correct the cause or the values, and repeat the Helm command. " +
						"If it only needs more time, raise stallMinutes.")
			}
			if err := wait.For(ctx, pollInterval); err != nil {
				return err
			}
		}
	}
	j.print("done")
	return nil
}

func (j *Job) print(text string) { fmt.Fprintln(j.out, time.Now().Format(time.TimeOnly), text) }

func (j *Job) printOnce(text string) {
	if !slices.Contains(j.printed, text) {
		j.printed = append(j.printed, text)
		j.print(text)
	}
}

// load reads [Job.state], and returns the members and their volumes.
func (j *Job) load(ctx context.Context) (v *view, volumes []object, err error) {
	j.state, err = j.readSecret(ctx, clusterSecret)
	if err != nil {
		return nil, nil, err
	}
	if volumes, err = list[object](ctx, j.kube, "persistentvolumeclaims"+j.selector(true)); err != nil {
		return nil, nil, err
	}
	v, err = j.observe(ctx)
	return v, volumes, err
}

// awaitRelease orders the jobs and the StatefulSets, which `kubectl apply` creates all at once.
func (j *Job) awaitRelease(ctx context.Context) error {
	v, volumes, err := j.load(ctx)
	if err != nil {
		return err
	}
	// The checksum may be left from an earlier installation with the same values.
	lacksPermit := len(v.agents) == 0 && v.fresh(volumes, &j.state) && len(j.state.Data[permitKey]) == 0
	if j.state.Metadata.Annotations[checksumKey] != j.Checksum || lacksPermit {
		return waiting{reason: "the job " + j.Name + "-prepare has not succeeded"}
	}
	sets, err := list[statefulSet](ctx, j.kube, "statefulsets"+j.selector(true))
	if err != nil {
		return err
	}
	for _, s := range sets {
		if m := s.Metadata; slices.Contains(j.Members, m.Name+"-0") &&
			(m.Annotations[checksumKey] != j.Checksum || s.Status.ObservedGeneration < m.Generation) {
			return waiting{reason: "the StatefulSet " + m.Name + " is not updated yet"}
		}
	}
	return nil
}

// advance takes the next action of a plan. It returns nil when there is none.
func (j *Job) advance(ctx context.Context, plan func(*view) action) error {
	v, err := j.observe(ctx)
	if err != nil {
		return err
	}
	if err := j.recordCluster(ctx, v); err != nil {
		return err
	}
	a := plan(v)
	switch {
	case a.text == "":
		return nil
	case a.command != nil:
		j.printOnce(a.text)
		if err := j.command(ctx, v, a.command...); err != nil {
			return waiting{a.text + " has failed", err}
		}
	case a.replace != nil:
		if err := j.kube.remove(ctx, a.replace.metadata, a.evict); err != nil {
			return err
		}
	}
	return waiting{reason: a.text, cause: a.detail}
}

// command runs a command of ha against the cluster.
func (j *Job) command(ctx context.Context, v *view, args ...string) error {
	cmd := self(ctx, args...)
	cmd.Env = []string{"HA_CFG_SECRET=" + j.secrets().String(), "HA_CFG_JOIN=" + strings.Join(v.agents, ",")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return coded.Failed("ha %s: %w: %s", args[0], err, bytes.TrimSpace(out))
	}
	j.print(strings.TrimSpace(string(out)))
	return nil
}

// self returns a command that runs this program, and gets SIGTERM when ctx ends.
func self(ctx context.Context, args ...string) *exec.Cmd {
	program, _ := os.Executable() // Start reports an empty path
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, time.Minute
	return cmd
}

const backupCredentials = "/run/secrets/backup/credentials"

// configureBackups never turns backups off, because a rollback or a restore may merely lack the values.
func (j *Job) configureBackups(ctx context.Context) error {
	if len(j.Backup) == 0 {
		return nil
	}
	args := []string{"backup", "config", "credentials_file=" + ifExists(backupCredentials)}
	for _, name := range config.SharedBackupKeys {
		args = append(args, name+"="+j.Backup[name])
	}
	v, err := j.observe(ctx)
	if err != nil {
		return err
	}
	return j.command(ctx, v, args...)
}

func ifExists(path string) string {
	if !fsutil.Exists(path) {
		return ""
	}
	return path
}
