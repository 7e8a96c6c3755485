package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/compare"
)

// catchUpTimeout is how long a replica may take to reach the GTID set in a request.
const catchUpTimeout = 30 * time.Second

// answer handles a request from the primary's agent by reading checksums or definitions from the local server. It
// calls ready once it has a consistent snapshot, so that the primary can release its row locks.
func answer(ctx context.Context, own *mysqlctl.Server, q api.AskData, ready func()) (api.DataNote, error) {
	limited, cancel := context.WithTimeout(ctx, catchUpTimeout)
	_, err := own.Replica.WaitExecuted(limited, q.Await)
	cancel()
	if err != nil {
		return api.DataNote{}, coded.Timeout("the node did not catch up with the primary within %s: %w", catchUpTimeout, err).
			WithHint("see `ha status`: wait until its lag is small, or if its replication has stopped, choose the other nodes with --node")
	}
	r, err := own.Tables.Reader(ctx)
	if err != nil {
		return api.DataNote{}, err
	}
	defer r.Close()
	if q.Table == nil {
		return definitions(ctx, r, q)
	}
	if q.Held && q.Table.SupportsSnapshots() {
		if err := r.Snapshot(ctx); err != nil {
			return api.DataNote{}, err
		}
		ready()
	}
	sum, err := r.Sum(ctx, *q.Table, q.Range)
	if missing(err) {
		return api.DataNote{Missing: err.Error()}, nil
	}
	return api.DataNote{Sum: &sum}, err
}

func definitions(ctx context.Context, r *compare.Reader, q api.AskData) (note api.DataNote, err error) {
	note.Version = r.Version()
	if q.ShowAll {
		if err := r.ShowAll(ctx); err != nil {
			return note, err
		}
	}
	if q.Schema == "*" {
		note.Definitions, err = r.Schemas(ctx)
		if err == nil {
			note.SharedSchema, err = r.SharedSchema(ctx)
		}
		note.Directories = r.Directories(note.Definitions)
	} else {
		note.Definitions, err = r.Definitions(ctx, q.Schema)
	}
	return note, err
}

// realSchemas returns the sorted names that are a schema, and not a mere directory, in any of the servers' lists.
func realSchemas(lists ...api.DataNote) (names []string) {
	for _, l := range lists {
		for name, tables := range l.Definitions {
			if !compare.ForeignName(name, tables) && !slices.Contains(l.Directories, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// missing reports whether err means that a table, column or index does not exist.
func missing(err error) bool {
	var my *mysql.MySQLError
	return errors.As(err, &my) && slices.Contains([]uint16{1049, 1054, 1146, 1176}, my.Number)
}

// Remote is another node, queried through its agent.
type Remote struct {
	Name   string
	Addr   string
	Client *http.Client // HTTP client for streaming requests
}

// Ask sends q to the node's agent and returns the result.
func (n Remote) Ask(ctx context.Context, q api.AskData, ready func()) (api.DataNote, error) {
	in, err := stream.Open(ctx, n.Client, n.Addr, api.PathData, q)
	if coded.ExitCode(err) == coded.ExitUnreachable {
		return api.DataNote{}, coded.Unreachable("%s cannot be compared, because its agent does not answer: %w", n.Name, err).
			WithHint("start that agent, or compare only the other nodes: ha verify --data --node NODE")
	}
	if err != nil {
		return api.DataNote{}, fmt.Errorf("%s: %w", n.Name, err)
	}
	defer in.Close()
	for d := json.NewDecoder(in); ; {
		var note api.DataNote
		if err := d.Decode(&note); err != nil {
			return note, fmt.Errorf("%s: %w", n.Name, in.Because(err))
		}
		switch {
		case note.Error != nil:
			return note, fmt.Errorf("%s: %w", n.Name, note.Error)
		case !note.Ready:
			return note, nil
		}
		ready()
	}
}

// Ask requests a comparison from the primary's agent at addr, and passes its progress to onProgress.
func Ask(ctx context.Context, client *http.Client, addr string, q api.AskVerify, onProgress func(api.VerifyNote)) (api.VerifyResult, error) {
	in, err := stream.Open(ctx, client, addr, api.PathVerify, q)
	if err != nil {
		return api.VerifyResult{}, err
	}
	defer in.Close()
	for d := json.NewDecoder(in); ; {
		var note api.VerifyNote
		if err := d.Decode(&note); err != nil {
			return api.VerifyResult{}, coded.Unreachable("lost the connection to the primary's agent: %w", in.Because(err)).WithHint("run the comparison again")
		}
		switch {
		case note.Error != nil:
			return api.VerifyResult{}, note.Error
		case note.Result != nil:
			return *note.Result, nil
		}
		onProgress(note)
	}
}
