package binlogs

import (
	"context"
	"net/http"

	"ha/agent/component"
	"ha/api"
	"ha/backup/search"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/mysqlctl"
)

// maxSearches is how many searches an agent runs at once.
const maxSearches = 2

type searchService struct {
	component.Defaults
	name    string
	logs    *mysqlctl.Binlogs
	running chan struct{}
}

// NewSearch returns the component that searches this server's binary logs for `ha binlog search`, or nil on a witness.
func NewSearch(env *component.Env, logs *mysqlctl.Binlogs) component.Component {
	if logs == nil {
		return nil
	}
	return &searchService{name: env.Config.Name, logs: logs, running: make(chan struct{}, maxSearches)}
}

func (svc *searchService) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathBinlogSearch, verify.Notes(func(ctx context.Context, q search.Query, send func(search.Note)) {
		result, err := svc.search(ctx, q, func(p search.Progress) { send(search.Note{Progress: &p}) })
		if err != nil {
			e := coded.From(err)
			send(search.Note{Error: &e})
			return
		}
		send(search.Note{Result: &result})
	}))
}

func (svc *searchService) search(ctx context.Context, q search.Query, report func(search.Progress)) (search.Result, error) {
	f, err := q.Filter()
	if err != nil {
		return search.Result{}, err
	}
	select {
	case svc.running <- struct{}{}:
		defer func() { <-svc.running }()
	default:
		return search.Result{}, coded.Busy("%s is running %d searches already", svc.name, maxSearches).
			WithHint("Try again later, or choose another node with --node.")
	}
	result, err := search.Live(ctx, svc.logs, f, report)
	if err != nil {
		return result, coded.Failed("search the binary logs of %s: %w", svc.name, err).WithHint("Choose another node with --node.")
	}
	result.Sources = []string{"the binary logs of " + svc.name}
	return result, nil
}
