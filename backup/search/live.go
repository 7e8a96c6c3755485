package search

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// queryTimeout limits each query that a search sends to the server.
const queryTimeout = 20 * time.Second

// Live searches the binary logs of a running server, up to the transactions that it has executed now.
func Live(ctx context.Context, binlogs *mysqlctl.Binlogs, f *Filter, report func(Progress)) (Result, error) {
	s := newSearcher(f, report)
	began, rewrites := time.Now(), binlogs.Rewrites()
	limited, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	end, purged, err := binlogs.History(limited)
	if err != nil {
		return Result{}, err
	}
	files, err := binlogs.List()
	if err != nil {
		return Result{}, err
	}
	s.result.cover(began)
	skip := purged.Union(f.Searched)
	if gap := purged.Beyond(f.Searched); !f.Searched.IsEmpty() && !gap.IsEmpty() {
		s.warn("the transactions %s are neither in the archive nor in the server's binary logs", gap)
	}
	oldest := slices.IndexFunc(files, func(file mysqlctl.Binlog) bool { return !s.beforeSince(file.Closed) })
	for i, file := range slices.Backward(files) {
		if oldest < 0 || i < oldest {
			s.result.cover(file.Closed)
			break
		}
		if skip.Contains(end) || s.full() {
			break
		}
		s.progress.File, s.progress.Left = file.Name, i
		before, err := gtidsBefore(ctx, binlogs, file.Name)
		if err != nil {
			return Result{}, err
		}
		if err := s.scanServer(ctx, binlogs, before.Union(skip), end); ctx.Err() != nil {
			return Result{}, ctx.Err()
		} else if err != nil {
			s.damaged(file.Name, err)
		}
		end = end.Intersect(before)
	}
	if binlogs.Rewrites() != rewrites {
		return Result{}, coded.Busy("a statement of this replica's own was removed from its binary log during the search").WithHint("search again")
	}
	return s.finish(), nil
}

func gtidsBefore(ctx context.Context, binlogs *mysqlctl.Binlogs, file string) (gtid.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return binlogs.BinlogBefore(ctx, file)
}

// scanServer reads the transactions in upTo that are not in have.
func (s *searcher) scanServer(ctx context.Context, binlogs *mysqlctl.Binlogs, have, upTo gtid.Set) error {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(binlogs.CopyTransactions(ctx, w, have, upTo))
	}()
	_, err := s.scan(ctx, r, nil)
	cancel()
	_ = r.Close()
	<-done
	return err
}

// Note is one line of an agent's response to a search. Exactly one field is set.
type Note struct {
	Progress *Progress    `json:"progress,omitempty"`
	Result   *Result      `json:"result,omitempty"`
	Error    *coded.Error `json:"error,omitempty"`
}

// Ask has the agent at addr search the binary logs of its server. client must come from wire.StreamClient.
func Ask(ctx context.Context, client *http.Client, addr string, q Query, report func(Progress)) (Result, error) {
	in, err := stream.Open(ctx, client, addr, api.PathBinlogSearch, q)
	if errors.Is(err, api.ErrUnknownPath) {
		return Result{}, coded.Errorf(coded.ExitRefused,
			"the agent at %s cannot search binary logs: it is starting, is a witness, or runs an older release", addr).
			WithHint("Choose another node with --node, or run the command on that host with --binlogs DIR.")
	}
	if err != nil {
		return Result{}, err
	}
	defer in.Close()
	for d := json.NewDecoder(in); ; {
		var note Note
		switch err := d.Decode(&note); {
		case err != nil:
			return Result{}, coded.Unreachable("lost the connection to the agent at %s: %w", addr, in.Because(err)).WithHint("Run the search again.")
		case note.Error != nil:
			return Result{}, note.Error
		case note.Result != nil:
			return *note.Result, nil
		case note.Progress != nil:
			report(*note.Progress)
		}
	}
}
