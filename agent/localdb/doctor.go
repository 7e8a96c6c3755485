package localdb

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/config/settings"
	"ha/health/doctor"
	"ha/health/status"
	"ha/internal/coded"
	"ha/mysqlctl"
)

// NewDoctor returns the component that checks mysqld for `ha doctor`, because that command cannot log in to mysqld.
func NewDoctor(env *component.Env, status func(context.Context) (api.Status, error)) component.Component {
	return &diagnosis{Env: env, clusterStatus: status}
}

type diagnosis struct {
	*component.Env
	drift         atomic.Pointer[drift]
	known         atomic.Pointer[knownVariables]
	clusterStatus func(context.Context) (api.Status, error)
	unreadable    unreadableTables // only Run uses it
}

func (svc *diagnosis) LocalRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathDoctor, rpc.Post(svc.diagnose))
}

// diagnose checks the local mysqld for `ha doctor`, and adds the cluster's findings about this node.
func (svc *diagnosis) diagnose(ctx context.Context, ask api.AskDoctor) (api.Diagnosis, error) {
	if svc.Config.Witness {
		return api.Diagnosis{}, coded.Usage("%s is a witness: it has no mysqld", svc.Config.Name)
	}
	h := doctor.NewHost(svc.Config, "")
	h.Agent = true
	s := svc.Cluster.CachedState()
	h.Mysqld, h.Shared = svc.MysqldConfig(s.AgentPassword), settings.Of(&s, settings.Backup).Values
	found, err := h.CheckServer(ctx, ask.Fix)
	var d api.Diagnosis
	d.Add(found...)
	if err != nil {
		d.Skipped = append(d.Skipped, err.Error())
	}
	checked := err == nil
	if n := svc.Node(); n != nil && n.Admin != nil {
		d.Advice = append(d.Advice, doctor.Advise(&s, n.Admin.Monitor.SyncTime(), status.FasterAcks(&s, n.Report().EncryptsLogs))...)
	}
	svc.addDifferences(ctx, &s, &d)
	st, err := svc.clusterStatus(ctx)
	if err != nil {
		d.Skipped = append(d.Skipped, "the cluster's status: "+err.Error())
	}
	for _, i := range st.Issues {
		if i.Code == coded.CodeSlowSync {
			d.Advice = append(d.Advice, api.Finding{Code: i.Code, Text: i.Text, Do: i.Next})
			continue
		}
		known := slices.ContainsFunc(d.Findings, func(f api.Finding) bool { return f.Code == i.Code })
		// The cluster's status may be out of date, so skip its issues about the variables that CheckServer has just read.
		stale := checked && (mysqlctl.Settable(i.Code) || i.Code == coded.CodeSettingsDiffer || i.Code == coded.CodeScheduler)
		if (i.Node == "" || i.Node == svc.Config.Name) && !known && !stale {
			d.Add(api.Finding{Code: i.Code, Text: i.Text, Do: i.Next, Advisory: st.InProgress(i)})
		}
	}
	return d, nil
}
