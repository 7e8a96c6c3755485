package status

import (
	"ha/api"
	"ha/internal/coded"
	"ha/internal/size"
	"ha/raftfsm"
)

func (b *statusBuilder) isRebuilding(m raftfsm.Member, r *raftfsm.Report) bool {
	return b.State.Rebuilding(m.ID) || r.Rebuild != nil && !r.Rebuild.Done && r.Rebuild.Err == ""
}

func (b *statusBuilder) rebuildIssue(m raftfsm.Member, r *raftfsm.RebuildReport) {
	lease, _ := b.State.Rebuild(m.ID)
	text := m.Name + " is being rebuilt"
	if lease.Donor != "" {
		text += " from " + b.name(lease.Donor)
	}
	text += Colon(lease.Why)
	if r != nil && r.Err != "" {
		b.advisedIssue(api.Warning, coded.CodeRebuild, m.Name,
			waitAdvice("wait: the rebuild is retried; if it fails again, see the log of its agent"), "%s; it failed: %s", text, r.Err)
		return
	}
	if r != nil && !r.Done {
		text += " (" + rebuildProgress(r) + ")"
	}
	b.issue(api.Info, coded.CodeRebuild, m.Name, "", "%s", text)
}

func rebuildProgress(r *raftfsm.RebuildReport) string {
	if percent := rebuildPercent(r); percent != nil {
		return raftfsm.ProgressText(r.Phase, *percent, size.Text(r.Total))
	}
	return r.Phase
}

// rebuildPercent returns the percentage of the data copied so far, or nil while the total size is unknown.
func rebuildPercent(r *raftfsm.RebuildReport) *int64 {
	if r.Total <= 0 {
		return nil
	}
	percent := min(100, r.Bytes*100/r.Total)
	return &percent
}

// rebuildBacklogIssues reports pending and suspended rebuilds, and old data left by earlier ones.
func (b *statusBuilder) rebuildBacklogIssues(m raftfsm.Member, r *raftfsm.Report) {
	w, requested := b.State.RebuildRequest(m.ID)
	_, leased := b.State.Rebuild(m.ID)
	if requested && !leased {
		b.issue(api.Info, coded.CodeRebuild, m.Name, "", "%s is waiting to be rebuilt%s%s", m.Name, requestedBy(w.By), Colon(w.Err))
	}
	if _, acker := b.State.Acker(m.ID); !requested && !leased && !acker {
		if why := raftfsm.RebuildBackoff(&b.State, b.View, m.ID); why != "" {
			b.issue(api.Warning, coded.CodeRebuild, m.Name,
				"see the log of its agent, or start a rebuild now: ha rebuild --node "+m.Name+" --from best", "%s is not being rebuilt: %s", m.Name, why)
		}
	}
	if r.OldWhy != "" {
		b.issue(api.Info, coded.CodeOldData, m.Name, "",
			"old data of %s is kept: %s", m.Name, r.OldWhy)
	}
	if r.OldData > 0 && r.DiskFree > 0 && r.DiskFree < max(r.OldData, r.DataSize/4) {
		b.issue(api.Warning, coded.CodeOldData, m.Name, "",
			"old data of %s, left by a rebuild, uses %s of disk space, and only %s is free", m.Name, size.Text(r.OldData), size.Text(r.DiskFree))
	}
}

func requestedBy(who string) string {
	if who == "" {
		return ""
	}
	return ", requested by " + who
}
