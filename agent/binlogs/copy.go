// This file sends this server's transactions to another node's archive, and asks other members for those that this
// node's archive lacks.

package binlogs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"

	"ha/agent/component"
	"ha/api"
	"ha/api/local"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// maxCopyRequest limits the size of a request, which holds two GTID sets.
const maxCopyRequest = 16 << 20

type copyService struct {
	*component.Env
	component.Defaults
	logs *mysqlctl.Binlogs
}

// NewCopy returns the component that sends this server's transactions to another node's archive, or nil on a witness.
func NewCopy(env *component.Env, logs *mysqlctl.Binlogs) component.Component {
	if logs == nil {
		return nil
	}
	return &copyService{Env: env, logs: logs}
}

func (svc *copyService) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathBinlogCopy, func(w http.ResponseWriter, r *http.Request) {
		var ask api.AskBinlogCopy
		if err := json.NewDecoder(io.LimitReader(r.Body, maxCopyRequest)).Decode(&ask); err != nil {
			api.WriteError(w, coded.Usage("read the request: %w", err))
			return
		}
		if err := svc.check(r.Context(), ask); err != nil {
			api.WriteError(w, err)
			return
		}
		// The receiver notices an incomplete copy by the transactions that it still lacks.
		if err := svc.send(r.Context(), w, ask); err != nil && r.Context().Err() == nil {
			svc.Log.Warn("cannot send transactions to another node's archive", "err", err)
		}
	})
}

// send writes the copy. It gives up if the receiver stops reading.
func (svc *copyService) send(ctx context.Context, w http.ResponseWriter, ask api.AskBinlogCopy) error {
	return svc.logs.CopyTransactions(ctx, stream.NewWriter(ctx, w, 0), ask.Have, ask.UpTo)
}

// check refuses unless this server is fit for archiving, and its binary logs hold all that is asked for.
func (svc *copyService) check(ctx context.Context, ask api.AskBinlogCopy) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	fitness := localFitness(svc.Cluster.CachedState, svc.LastReport, func(m raftfsm.Member) *raftfsm.Report { return reportOf(ctx, svc.HTTP, m) })
	if no := fitness(raftfsm.UseArchive); no.Code != "" {
		return coded.Refused(no.Code, "%s", no.Text)
	}
	executed, purged, err := svc.logs.History(ctx)
	if err != nil {
		return coded.Failed("read the GTIDs of %s: %w", svc.Config.Name, err)
	}
	if !executed.Contains(ask.Have.Union(ask.UpTo)) || !ask.Have.Contains(purged) {
		return coded.Refused(coded.CodeArchiveGap, "the binary logs of %s do not hold all of %s", svc.Config.Name, ask.UpTo.Beyond(ask.Have))
	}
	return nil
}

// otherLogs reads transactions from the binary logs of the other members.
type otherLogs struct {
	env     *component.Env
	monitor *mysqlctl.Monitor
	origins logOrigins
}

// fill implements archive.Config.Fill. Members are asked in random order, so that one whose copy breaks off is not
// chosen at every attempt.
func (o otherLogs) fill(ctx context.Context, have, upTo gtid.Set, each func(binlog.Event) error) error {
	s := o.env.Cluster.CachedState()
	members := raftfsm.ArchiveSources(&s, o.monitor.Flavor().Has(flavor.EmptyTransactions))
	refusals := errors.New("no other member sends them")
	for _, i := range rand.Perm(len(members)) {
		m := members[i]
		if m.ID == o.env.ID || reportOf(ctx, o.env.HTTP, m) == nil { // a stream waits much longer for a frozen host
			continue
		}
		in, err := stream.Open(ctx, o.env.Streams, m.Address, api.PathBinlogCopy, api.AskBinlogCopy{Have: have, UpTo: upTo})
		if err == nil {
			return o.receive(in, m, each)
		}
		refusals = fmt.Errorf("%w; %w", refusals, err)
	}
	return refusals
}

func (o otherLogs) receive(in *stream.Reader, from raftfsm.Member, each func(binlog.Event) error) error {
	defer in.Close()
	if err := o.origins.add(from.ID); err != nil {
		return fmt.Errorf("record that the archive holds transactions from %s: %w", from.Name, err)
	}
	if err := binlog.ReadCopy(in, each); err != nil {
		return fmt.Errorf("read the binary log of %s: %w", from.Name, in.Because(err))
	}
	return nil
}
