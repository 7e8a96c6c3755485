package status

import (
	"cmp"
	"slices"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
	"ha/vip"
)

// vips records which node holds each virtual IP, preferring the primary. The last report of an
// unreachable agent counts only if no reachable node holds the address.
func (b *statusBuilder) vips() {
	for _, m := range b.members {
		for _, v := range b.configuredVIPs(m.ID) {
			st := b.vip(v)
			if v.Held && (st.Holder == "" || m.ID == b.State.Primary || b.up(m.ID) && !b.upByName(st.Holder)) {
				st.Holder, st.Interface = m.Name, v.Interface
			}
		}
	}
	slices.SortFunc(b.st.VIPs, func(x, y api.VIPStatus) int {
		return cmp.Or(cmp.Compare(x.Role, y.Role), cmp.Compare(x.Address, y.Address))
	})
}

// configuredVIPs returns the virtual IPs in a node's last report. If the report is older than the lease duration,
// the addresses are marked as not held.
func (b *statusBuilder) configuredVIPs(id raftfsm.NodeID) []raftfsm.VIPReport {
	seen := b.Reports[id]
	if seen.Report == nil {
		return nil
	}
	out := slices.Clone(seen.Report.VIPs)
	lease := cmp.Or(b.State.Policy.Lease, raftfsm.DefaultPolicy().Lease)
	for i := range out {
		out[i].Held = out[i].Held && seen.Age <= lease
	}
	return out
}

func (b *statusBuilder) vip(v raftfsm.VIPReport) *api.VIPStatus {
	role := string(vip.Primary)
	if v.Reader {
		role = string(vip.Reader)
	}
	i := slices.IndexFunc(b.st.VIPs, func(s api.VIPStatus) bool { return s.Address == v.Addr && s.Role == role })
	if i < 0 {
		i = len(b.st.VIPs)
		b.st.VIPs = append(b.st.VIPs, api.VIPStatus{Address: v.Addr, Role: role})
	}
	return &b.st.VIPs[i]
}

func (b *statusBuilder) upByName(name string) bool {
	m, ok := b.State.MemberByName(name)
	return ok && b.up(m.ID)
}

// vipIssues reports virtual IPs that no node holds. It also reports a virtual IP that is missing from a node's
// configuration, because the address would become unreachable if that node were promoted. A follower needs no
// virtual IP: it is never promoted, and may be meant to get no readers.
func (b *statusBuilder) vipIssues() {
	for _, v := range b.st.VIPs {
		switch {
		case v.Holder != "" || !b.serving || b.report == nil || b.external != nil: // until the cutover, clients use the source's address
		case v.Role == string(vip.Primary):
			b.issue(api.Warning, coded.CodeVIPNobody, "", "wait a second; if this persists, check the log of the agent on "+b.primary.Name,
				"no node holds the virtual IP %s", v.Address)
		default:
			b.issue(api.Warning, coded.CodeVIPNobody, "", "bring a replica back: see the issues listed for the replicas",
				"no node holds the virtual IP %s: no replica is fit to serve reads", v.Address)
		}
		for _, m := range b.members {
			if m.Witness || m.Follower || !b.up(m.ID) || m.NoPromote && v.Role == string(vip.Primary) {
				continue
			}
			has := slices.ContainsFunc(b.configuredVIPs(m.ID), func(r raftfsm.VIPReport) bool {
				return r.Addr == v.Address && r.Reader == (v.Role == string(vip.Reader))
			})
			if !has {
				b.issue(api.Warning, coded.CodeVIPConfig, m.Name, "",
					"%s is not configured with the virtual IP %s (%s)", m.Name, v.Address, v.Role)
			}
		}
	}
}
