package backup

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/wait"
	"ha/xtra"
)

const (
	// requestTries is how often a request to the donor or the store is tried. The pauses add up to about a minute.
	requestTries = 7
	// releaseTimeout limits the request that deletes a snapshot.
	releaseTimeout = 5 * time.Second
)

// remoteSnapshot is the client's handle of a snapshot on a donor.
type remoteSnapshot struct {
	Addr string `json:"addr"`
	snapshotInfo

	client *http.Client
}

// retry calls do until it succeeds or is refused, at most requestTries times.
func retry(ctx context.Context, do func() error) (err error) {
	for try := range requestTries {
		if !wait.Sleep(ctx, wait.Backoff(try, time.Second, time.Minute)) {
			return ctx.Err()
		}
		if err = do(); err == nil || coded.ExitCode(err) == coded.ExitRefused || coded.ExitCode(err) == coded.ExitUsage {
			break
		}
	}
	return err
}

// ask sends a request whose response is a stream of progress messages, and decodes the final message into result.
func (s *remoteSnapshot) ask(ctx context.Context, path string, req, result any, progress func(Progress)) error {
	in, err := stream.Open(ctx, s.client, s.Addr, path, req)
	if err != nil {
		return err
	}
	defer in.Close()
	end, err := xtra.ReceiveBlocks(in.Context(), in, io.Discard, stream.Notes(func(at Progress) error {
		progress(at)
		return nil
	}))
	if err := stream.Result(end, err, result); err != nil {
		return in.Because(err)
	}
	return nil
}

// create makes the donor clone its data.
func (s *remoteSnapshot) create(ctx context.Context, req api.SnapshotRequest, progress func(Progress)) error {
	err := s.ask(ctx, api.PathSnapshot, req, &s.snapshotInfo, progress)
	if errors.Is(err, api.ErrUnknownPath) {
		return coded.Refused(coded.CodeNoDonor, "the agent at %s is too old for compressed, encrypted or incremental backups", s.Addr).
			WithHint("upgrade that agent, or choose another donor with --from")
	}
	return err
}

// hold keeps other backups from replacing the snapshot until stop is called. It reconnects if necessary.
func (s *remoteSnapshot) hold(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	in, err := stream.Open(ctx, s.client, s.Addr, api.PathSnapshotHold, api.SnapshotRef{ID: s.ID})
	if err != nil {
		cancel()
		return nil, err
	}
	go contain.Func(ctx, func() {
		for ; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
			if in == nil {
				in, _ = stream.Open(ctx, s.client, s.Addr, api.PathSnapshotHold, api.SnapshotRef{ID: s.ID}) // the transfer reports errors
			}
			if in != nil {
				_, _ = io.Copy(io.Discard, in)
				in.Close()
				in = nil
			}
		}
	})()
	return cancel, nil
}

// sendBase uploads the block checksums of the base backup.
func (s *remoteSnapshot) sendBase(ctx context.Context, base *pack.Member) error {
	ctx, cancel := context.WithTimeout(ctx, baseTimeout)
	defer cancel()
	if err := base.LoadSums(ctx); err != nil {
		return err
	}
	return base.Read(ctx, pack.BlocksName, func(r io.Reader) error {
		body, feed := io.Pipe() // the HTTP client may use a request's body after Do has returned, but r is then no longer ours
		fed := make(chan struct{})
		go contain.Func(ctx, func() {
			defer close(fed)
			_, err := io.Copy(feed, r)
			feed.CloseWithError(err)
		})()
		defer func() { _ = body.Close(); <-fed }()
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+s.Addr+api.PathSnapshotBase+"?id="+s.ID, body)
		if err != nil {
			return err
		}
		resp, err := api.Do(s.client, req)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}

// object downloads an object into buf.
func (s *remoteSnapshot) object(ctx context.Context, n int, buf io.Writer) error {
	in, err := stream.Open(ctx, s.client, s.Addr, api.PathSnapshotObject, api.SnapshotRef{ID: s.ID, Object: n})
	if err != nil {
		return err
	}
	defer in.Close()
	if _, err := io.Copy(buf, in); err != nil {
		return coded.Failed("fetch the backup from the donor: %w", in.Because(err))
	}
	return nil
}

// release deletes the snapshot. If the request fails, the donor deletes it later.
func (s *remoteSnapshot) release(ctx context.Context, done bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if in, err := stream.Open(ctx, s.client, s.Addr, api.PathSnapshotRelease, api.SnapshotRef{ID: s.ID, Done: done}); err == nil {
		in.Close()
	}
}
