package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/api"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/crypt"
	"ha/internal/wait"
	"ha/xtra"
)

// ErrNothingToResume means that a store has no interrupted backup whose snapshot still exists.
var ErrNothingToResume = errors.New("there is no interrupted backup that can be resumed")

// takePacked takes a packed backup from the agent at addr (host:port). It is incremental if base is not nil and was taken from the same server.
func (j *Job) takePacked(ctx context.Context, addr string, base *Stored) (xtra.Manifest, error) {
	if dir, ok := j.To.(Dir); ok {
		if err := os.MkdirAll(string(dir), 0o700); err != nil {
			return xtra.Manifest{}, coded.Failed("create the backup directory: %w", err)
		}
	} else if _, err := j.To.Objects().List(ctx, xtra.ManifestFile); err != nil { // find wrong credentials before the data are cloned
		return xtra.Manifest{}, err
	}
	t := &transfer{Job: j, checkpoint: checkpoint{Snapshot: remoteSnapshot{Addr: addr, client: j.Client}, Sums: pack.Sums{}, Sizes: map[string]int64{}}}
	snap := &t.Snapshot
	if err := snap.create(ctx, j.Request, j.Progress); err != nil {
		return xtra.Manifest{}, err
	}
	stop, err := snap.hold(ctx)
	if err == nil {
		defer stop()
		err = t.chooseBase(ctx, base)
	}
	if err == nil {
		t.draft, err = newDraft(ctx, j.To, &snap.Manifest)
	}
	if err != nil {
		snap.release(ctx, false)
		return xtra.Manifest{}, err
	}
	return t.run(ctx)
}

// Resume completes the cluster's newest interrupted backup, which has the data of the time at which it began.
func (j *Job) Resume(ctx context.Context) (xtra.Manifest, error) {
	all, err := j.To.Backups(ctx)
	if err != nil {
		return xtra.Manifest{}, err
	}
	for _, b := range slices.Backward(all) {
		if b.State != xtra.BackupPartial {
			continue
		}
		c := readCheckpoint(ctx, j.To, b.Name, time.Now())
		if c == nil || c.Snapshot.Manifest.Cluster != j.Cluster ||
			len(j.Request.Recipients) > 0 && !crypt.Recipients(j.Request.Recipients).Same(c.Snapshot.Manifest.Packed.Recipients) {
			continue
		}
		t := &transfer{Job: j, checkpoint: *c}
		if m, err := t.resume(ctx, b.Name); !errors.Is(err, ErrNothingToResume) {
			return m, err
		}
	}
	return xtra.Manifest{}, ErrNothingToResume
}

// transfer moves the objects of one snapshot to a store.
type transfer struct {
	*Job
	draft *draft

	mu sync.Mutex // protects checkpoint while parts are transferred
	checkpoint
}

func (t *transfer) resume(ctx context.Context, name string) (m xtra.Manifest, err error) {
	t.Snapshot.client = t.Client
	t.draft, err = reopenDraft(t.To, name)
	if err != nil {
		return m, err
	}
	defer t.draft.close()
	stop, err := t.Snapshot.hold(ctx)
	switch {
	case coded.CodeOf(err) == coded.CodeBackupFailed:
		// A bucket has no locks, so its owner may have completed it.
		if _, err := objects.Read(ctx, t.draft, xtra.ManifestFile); !errors.Is(err, fs.ErrNotExist) {
			return m, ErrNothingToResume
		}
		return m, errors.Join(ErrNothingToResume, t.draft.discard(ctx))
	case coded.ExitCode(err) == coded.ExitUnreachable:
		return m, fmt.Errorf("%w: %w", ErrNothingToResume, err)
	case err != nil:
		return m, err
	}
	defer stop()
	there, err := t.draft.List(ctx, "")
	if err != nil {
		return m, err
	}
	sums, sizes := pack.Sums{}, map[string]int64{}
	for _, o := range there {
		if sum, ok := t.Sums[o.Name]; ok && t.Sizes[o.Name] == o.Size {
			sums[o.Name], sizes[o.Name] = sum, o.Size
		}
	}
	t.Sums, t.Sizes = sums, sizes
	t.Note(fmt.Sprintf("resuming the backup of %s that began at %s; %d parts are already stored",
		t.Snapshot.Manifest.Donor, stamp(t.Snapshot.Manifest.Began), len(sums)))
	return t.run(ctx)
}

// chooseBase makes the backup incremental if that is possible.
func (t *transfer) chooseBase(ctx context.Context, base *Stored) error {
	m := &t.Snapshot.Manifest
	switch {
	case base == nil:
		return nil
	case base.ServerUUID != m.ServerUUID: // the pages of two servers differ even if their rows are the same
		t.Note("taking a full backup, because the last backup, " + base.Name + ", is from another server")
		return nil
	}
	member := pack.NewMember(t.To.Objects(), base.Name, base.Manifest)
	err := t.Snapshot.sendBase(ctx, member)
	if damage, ok := errors.AsType[*pack.DamageError](err); ok {
		t.Note("taking a full backup, because the last backup is damaged: " + damage.Error())
		return nil
	}
	m.Packed.Base, m.Packed.BaseSums = base.Name, base.Packed.SumsSHA256
	return err
}

// run completes the backup. After a failure it keeps the draft and the snapshot if the backup can be resumed.
func (t *transfer) run(ctx context.Context) (xtra.Manifest, error) {
	defer t.draft.close()
	err := t.save(ctx)
	resumable := err == nil
	if dir, ok := t.To.(Dir); ok && err == nil {
		err = watchSpace(ctx, string(dir), fetchSpaceHint, t.transferAll)
	} else if err == nil {
		err = t.transferAll(ctx)
	}
	m := t.Snapshot.Manifest
	if err == nil {
		resumable = false
		m.Ended = time.Now().UTC()
		m.Name, err = t.draft.publish(ctx, m)
	}
	if err != nil && resumable && coded.ExitCode(err) != coded.ExitRefused && (ctx.Err() == nil || t.KeepCanceled) {
		if ctx.Err() == nil {
			_ = t.save(ctx) // the store may be what has failed; the previous checkpoint is then used
		}
		return m, coded.Failed("%w", err).
			WithHint("within %s, `ha backup --resume` continues this backup; a scheduled backup continues by itself", ResumeWithin)
	}
	t.Snapshot.release(ctx, err == nil)
	if err != nil {
		return m, errors.Join(err, t.draft.discard(ctx))
	}
	return pack.ReadManifest(context.WithoutCancel(ctx), t.To.Objects(), m.Name)
}

// save stores the checkpoint.
func (t *transfer) save(ctx context.Context) error {
	t.mu.Lock()
	t.At = time.Now()
	text, err := json.Marshal(&t.checkpoint)
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return objects.Write(ctx, t.draft, checkpointFile, text)
}

// transferAll stores every object except the manifest.
func (t *transfer) transferAll(ctx context.Context) error {
	var plan api.SnapshotPlan
	packed := t.Snapshot.Manifest.Packed
	err := retry(ctx, func() error {
		return t.Snapshot.ask(ctx, api.PathSnapshotPlan, api.SnapshotRef{ID: t.Snapshot.ID, Incremental: packed.Base != ""}, &plan, t.Progress)
	})
	if err != nil {
		return err
	}
	packed.Parts = plan.Parts
	if err := t.transferParts(ctx, plan); err != nil {
		return err
	}
	if err := t.transferBlocks(ctx); err != nil {
		return err
	}
	text := t.Sums.Text()
	if err := retry(ctx, func() error { return objects.Write(ctx, t.draft, pack.SumsName, text) }); err != nil {
		return err
	}
	packed.SumsSHA256, packed.Stored = sha256Hex(text), int64(len(text))
	for _, size := range t.Sizes {
		packed.Stored += size
	}
	if packed.Base == "" {
		return nil
	}
	if _, err := pack.OpenChain(ctx, t.To.Objects(), t.draft.name, t.Snapshot.Manifest); err != nil { // someone may have deleted the base meanwhile
		return coded.Refused(coded.CodeBackupFailed, "the incremental backup cannot be completed: %w", err).WithHint("take a new backup")
	}
	return nil
}

// transferParts stores the parts and the list of files, several at a time, and saves checkpoints meanwhile.
func (t *transfer) transferParts(ctx context.Context, plan api.SnapshotPlan) error {
	names := pack.Names(t.Snapshot.Manifest.Packed)[:plan.Parts+1]
	todo := make(chan int, len(names))
	for n, name := range names {
		if t.Sums[name] == "" {
			todo <- n
		}
	}
	close(todo)
	left := int64(len(todo)) // progress counts only what this run transfers, so that the estimate is right after an interruption
	at := Progress{Phase: "send", Total: plan.Bytes / int64(len(names)) * left}
	t.Progress(at)
	done := int64(0)
	stored := serialized(func(int64) {
		done++
		at.Done = at.Total / left * done
		t.Progress(at)
	})
	defer wait.Every(max(time.Second, time.Duration(plan.Parts)*time.Millisecond), func() { _ = t.save(ctx) })() // a missed checkpoint only costs time
	g, running := errgroup.WithContext(ctx)
	for range pack.Workers {
		g.Go(contain.Err(ctx, func() error {
			buf := bytes.NewBuffer(make([]byte, 0, pack.MaxPart))
			for n := range todo {
				if err := t.transferPart(running, n, names[n], buf); err != nil {
					return err
				}
				stored(1)
			}
			return nil
		}))
	}
	return g.Wait()
}

func (t *transfer) transferPart(ctx context.Context, n int, name string, buf *bytes.Buffer) error {
	err := retry(ctx, func() error {
		buf.Reset()
		return t.Snapshot.object(ctx, n, buf)
	})
	if err == nil {
		err = retry(ctx, func() error { return objects.Write(ctx, t.draft, name, buf.Bytes()) })
	}
	if err == nil {
		t.record(name, sha256Hex(buf.Bytes()), int64(buf.Len()))
	}
	return err
}

// transferBlocks stores the block checksums. They can be too large for memory, so they pass through a temporary file.
func (t *transfer) transferBlocks(ctx context.Context) error {
	scratch := ""
	if dir, ok := t.To.(Dir); ok {
		scratch = dir.Path(t.draft.name)
	}
	f, err := os.CreateTemp(scratch, ".ha-blocks-")
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	var digest xtra.Digest
	err = retry(ctx, func() error {
		digest = xtra.Digest{}
		return t.Snapshot.object(ctx, t.Snapshot.Manifest.Packed.Parts+1, io.MultiWriter(io.NewOffsetWriter(f, 0), &digest))
	})
	sum := digest.Sum()
	if err == nil {
		err = retry(ctx, func() error {
			return t.draft.Put(ctx, pack.BlocksName, io.NewSectionReader(f, 0, sum.Bytes), sum.Bytes)
		})
	}
	if err == nil {
		t.record(pack.BlocksName, sum.SHA256, sum.Bytes)
	}
	return err
}

func (t *transfer) record(name, sum string, size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Sums[name], t.Sizes[name] = sum, size
}

func sha256Hex(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
