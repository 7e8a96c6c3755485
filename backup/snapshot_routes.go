package backup

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"sync"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/wait"
	"ha/xtra"
)

// baseTimeout limits the upload of the base backup's block checksums, which have a thousandth of the data's size.
const baseTimeout = 30 * time.Minute

var errSnapshotGone = coded.Refused(coded.CodeBackupFailed, "the donor no longer has the snapshot for this backup").
	WithHint("take a new backup; a snapshot is deleted when the donor's agent restarts, when another backup begins, and after %s without use", ResumeWithin)

// SnapshotRoutes registers the requests with which a client fetches a packed backup from d.
func SnapshotRoutes(mux *http.ServeMux, d *Donor) {
	mux.HandleFunc("POST "+api.PathSnapshot, d.serveSnapshot)
	for path, serve := range map[string]func(*snapshot, http.ResponseWriter, *http.Request, api.SnapshotRef) error{
		api.PathSnapshotHold:    (*snapshot).serveHold,
		api.PathSnapshotBase:    (*snapshot).serveBase,
		api.PathSnapshotPlan:    (*snapshot).servePlan,
		api.PathSnapshotObject:  (*snapshot).serveObject,
		api.PathSnapshotRelease: (*snapshot).serveRelease,
	} {
		mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
			s, ref, err := d.snapshotFor(w, r)
			if err == nil {
				ctx, cancel := context.WithCancel(r.Context())
				defer cancel()
				defer context.AfterFunc(s.released, cancel)()
				if path != api.PathSnapshotHold {
					s.requests.Add(1)
					defer s.requests.Add(-1)
					defer s.touch()
				}
				err = serve(s, w, r.WithContext(ctx), ref)
			}
			if err != nil {
				api.WriteError(w, err)
			}
		})
	}
}

func readRequest(w http.ResponseWriter, r *http.Request, req any) error {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(req); err != nil {
		return coded.Usage("read request: %w", err)
	}
	return nil
}

// snapshotFor returns the snapshot that a request names.
func (d *Donor) snapshotFor(w http.ResponseWriter, r *http.Request) (s *snapshot, ref api.SnapshotRef, err error) {
	ref.ID = r.URL.Query().Get("id")
	if ref.ID == "" {
		if err := readRequest(w, r, &ref); err != nil {
			return nil, ref, err
		}
	}
	if s = d.snapshot.Load(); s == nil || s.ID != ref.ID {
		return nil, ref, errSnapshotGone
	}
	if failure := s.failure.Load(); failure != nil {
		s.release()
		return nil, ref, coded.Refused(coded.CodeBackupFailed, "the backup failed on %s: %w", d.Node, *failure)
	}
	if s.released.Err() != nil {
		return nil, ref, errSnapshotGone
	}
	return s, ref, nil
}

// serveSnapshot clones the data and keeps the clone as a snapshot.
func (d *Donor) serveSnapshot(w http.ResponseWriter, r *http.Request) {
	var req api.SnapshotRequest
	err := readRequest(w, r, &req)
	if err == nil {
		err = crypt.Recipients(req.Recipients).Check()
	}
	if err == nil {
		err = d.begin(r.Context(), req.Recipients)
	}
	if err != nil {
		api.WriteError(w, err)
		return
	}
	var snap *snapshot
	free := sync.OnceFunc(d.running.Unlock)
	d.Log.Info("backup begins", "dir", d.dir())
	err = stream.Respond(r.Context(), w, 0, func(s *xtra.Sender) (any, error) {
		m, err := d.freshCopy(r.Context(), s, req.BackupRequest)
		if err == nil {
			snap, err = d.newSnapshot(m, req)
		}
		if err != nil {
			d.remove(os.RemoveAll)
			free() // the client may try again as soon as it has the error
			return nil, err
		}
		return snap.snapshotInfo, nil
	})
	// If the snapshot exists, err may only mean that the client hung up as soon as it had the ID. An unused snapshot expires.
	if snap == nil {
		d.Log.Warn("backup failed", "err", err)
		d.count(err)
		free()
	}
}

func (s *snapshot) serveHold(w http.ResponseWriter, r *http.Request, _ api.SnapshotRef) error {
	if !s.held.CompareAndSwap(false, true) {
		return coded.Busy("another process is still fetching this backup from %s", s.Manifest.Donor).WithHint("wait for that backup to finish")
	}
	defer s.held.Store(false)
	for out := stream.NewWriter(r.Context(), w, 0); r.Context().Err() == nil; wait.Sleep(r.Context(), stream.Beat) {
		if _, err := out.Write([]byte{'\n'}); err != nil || out.Flush() != nil {
			break
		}
	}
	return nil
}

func (s *snapshot) serveBase(w http.ResponseWriter, r *http.Request, _ api.SnapshotRef) error {
	w.Header().Set("Connection", "close") // the deadline must not affect a later request
	if err := http.NewResponseController(w).SetReadDeadline(time.Now().Add(baseTimeout)); err != nil {
		return err
	}
	s.planning.Lock()
	defer s.planning.Unlock()
	f, err := os.Create(s.baseFile())
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r.Body)
	return errors.Join(err, f.Close())
}

func (s *snapshot) servePlan(w http.ResponseWriter, r *http.Request, ref api.SnapshotRef) error {
	_ = stream.Respond(r.Context(), w, 0, func(out *xtra.Sender) (any, error) { // the stream carries the error
		var err error
		if ref.Incremental {
			err = runPhase(r.Context(), out, "compare", func(ctx context.Context, report func(done, total int64)) error {
				return s.makePlan(ctx, true, report)
			})
		} else {
			err = s.makePlan(r.Context(), false, nil)
		}
		return s.plan.Load(), err
	})
	return nil
}

func (s *snapshot) serveObject(w http.ResponseWriter, r *http.Request, ref api.SnapshotRef) (err error) {
	plan := s.plan.Load()
	if plan == nil || ref.Object < 0 || ref.Object > plan.Parts+1 {
		return coded.Usage("the snapshot has no object %d", ref.Object)
	}
	out := stream.NewWriter(r.Context(), w, 0)
	out.Pace = &s.pace
	switch ref.Object {
	case plan.Parts:
		err = s.packer.WriteContents(out)
	case plan.Parts + 1:
		err = s.packer.WriteBlocks(out)
	default:
		err = s.packer.WritePart(r.Context(), out, ref.Object)
	}
	if err == nil {
		return nil
	}
	if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk {
		s.fail(err)
	}
	panic(http.ErrAbortHandler) // breaks the connection, so that the client cannot take the object for complete
}

func (s *snapshot) serveRelease(_ http.ResponseWriter, _ *http.Request, ref api.SnapshotRef) error {
	s.stored.Store(ref.Done)
	s.release()
	return nil
}
