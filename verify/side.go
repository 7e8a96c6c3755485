package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/api"
	"ha/api/stream"
	"ha/coded"
	"ha/mysqlctl"
)

// lagBound is how long a replica may take to apply what the primary had executed when it
// was asked.
const lagBound = 30 * time.Second

// answer reads what is asked for from the node's own server. ready is called once what was
// held may change again.
func answer(ctx context.Context, own *mysqlctl.Server, q api.AskData, ready func()) (api.DataNote, error) {
	limited, cancel := context.WithTimeout(ctx, lagBound)
	_, err := own.WaitExecuted(limited, q.Await)
	cancel()
	if err != nil {
		return api.DataNote{}, coded.Timeout("it has not applied within %s what the primary had: %w", lagBound, err).WithHint("wait until it is near the primary (`ha status`)")
	}
	r, err := own.Reader(ctx)
	if err != nil {
		return api.DataNote{}, err
	}
	defer r.Close()
	if q.Table == nil {
		return definitions(ctx, r, q)
	}
	if q.Held && q.Table.Snapshots() {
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

func definitions(ctx context.Context, r *mysqlctl.Reader, q api.AskData) (note api.DataNote, err error) {
	note.Version = r.Version()
	if q.ShowAll {
		if err := r.ShowAll(ctx); err != nil {
			return note, err
		}
	}
	if q.Schema == "*" {
		note.Definitions, err = r.Schemas(ctx)
	} else {
		note.Definitions, err = r.Definitions(ctx, q.Schema)
	}
	return note, err
}

// missing says that a table, a column or an index is not there.
func missing(err error) bool {
	var my *mysql.MySQLError
	if !errors.As(err, &my) {
		return false
	}
	switch my.Number {
	case 1049, 1054, 1146, 1176:
		return true
	}
	return false
}

// Remote is another node, asked through its agent.
type Remote struct {
	Name   string
	Addr   string
	Client *http.Client // for streams
}

// Ask asks it.
func (n Remote) Ask(ctx context.Context, q api.AskData, ready func()) (api.DataNote, error) {
	in, err := stream.Open(ctx, n.Client, n.Addr, api.PathData, q)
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

// Ask has the agent of the primary at addr compare data, and tells how it goes.
func Ask(ctx context.Context, client *http.Client, addr string, q api.AskVerify, tell func(api.VerifyNote)) (api.VerifyResult, error) {
	in, err := stream.Open(ctx, client, addr, api.PathVerify, q)
	if err != nil {
		return api.VerifyResult{}, err
	}
	defer in.Close()
	for d := json.NewDecoder(in); ; {
		var note api.VerifyNote
		if err := d.Decode(&note); err != nil {
			return api.VerifyResult{}, coded.Unreachable("the primary's agent has gone: %w", in.Because(err)).WithHint("compare again")
		}
		switch {
		case note.Error != nil:
			return api.VerifyResult{}, note.Error
		case note.Result != nil:
			return *note.Result, nil
		}
		tell(note)
	}
}
