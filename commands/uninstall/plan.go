package uninstall

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ha/api"
	"ha/api/local"
	"ha/internal/coded"
	"ha/internal/systemctl"
	"ha/raftfsm"
)

// Plan decides what to do, and changes nothing. It continues an interrupted run only if that has gone too far to be
// planned again, because a node that is still a full member may have another role by now.
func (u *Uninstall) Plan(ctx context.Context) error {
	if u.Node != "" {
		self, err := u.self(ctx)
		if u.isPrimary() {
			// If the host has booted with both units enabled, the server's own may have started mysqld.
			handedOver := len(self.State.Members) == 1 && systemctl.Run(ctx, "is-active", u.Unit) == nil
			u.resumes = handedOver || err != nil && systemctl.Run(ctx, "is-enabled", agentUnit) != nil
		} else {
			m, member := self.State.Member(u.Node)
			u.resumes = u.Done > 0 || !member || m.Leaving
			if u.Done > 1 && systemctl.Run(ctx, "is-enabled", agentUnit) == nil { // `ha setup` has switched the units back
				u.Done = 1
			}
		}
	}
	if u.resumes {
		return nil
	}
	return u.inspect(ctx, true)
}

func (u *Uninstall) self(ctx context.Context) (api.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	return local.Ask[api.Self](ctx, &u.cfg, http.MethodGet, api.PathSelf, nil)
}

// inspect fills the journal from the agent and the host. Except in a dry run, the agent also prepares the server.
func (u *Uninstall) inspect(ctx context.Context, dryRun bool) error {
	self, err := u.self(ctx)
	if err != nil {
		return coded.Refused(coded.CodeNotReady, "the agent of this host does not answer: %w", err).
			WithHint("run the command as root, after: systemctl start ha")
	}
	if err := checkNode(&self); err != nil {
		return err
	}
	if systemctl.Run(ctx, "is-active", agentUnit) != nil {
		return coded.Refused(coded.CodeNotReady, "the agent does not run as %s", agentUnit).WithHint("this command needs systemd: see docs/guides/uninstall.md")
	}
	u.journal = journal{Node: self.Node}
	u.Primary, _ = self.State.Member(self.State.Primary)
	u.Others = slices.DeleteFunc(self.State.Members, func(m raftfsm.Member) bool { return m.ID == u.Node })
	if u.cfg.Witness {
		return nil
	}
	if err := u.findUnit(ctx); err != nil {
		return err
	}
	u.Departure, err = local.Ask[api.Departure](ctx, &u.cfg, http.MethodPost, api.PathDeparture, api.AskDeparture{DryRun: dryRun})
	if api.IsOwnError(err) {
		return err
	}
	if err != nil {
		return coded.Failed("ask the agent for mysqld's settings: %w", err).WithHint("if ha was upgraded: systemctl restart ha")
	}
	u.relocate()
	return nil
}

// checkNode refuses a node that would not be a working primary or replica without its agent.
func checkNode(self *api.Self) error {
	s, r := &self.State, cmp.Or(self.Report, &raftfsm.Report{})
	const later = "nothing has changed: follow the advice of `ha status`, and try again"
	switch m, member := s.Member(self.Node); {
	case !member:
		return coded.Refused(coded.CodeNotReady, "this host is not a member of a cluster").WithHint("stop its agent: systemctl disable --now ha")
	case s.External != nil:
		return coded.Refused(coded.CodeNotReady, "the cluster still replicates from an external source").
			WithHint("undo the takeover instead: systemctl disable --now ha; ha takeover --back")
	case self.Leader == "" || s.Phase != raftfsm.PhaseSettled || s.Request != nil:
		return coded.Refused(coded.CodeNotReady, "the cluster has no settled primary").WithHint(later)
	case m.Witness, m.ID == s.Primary:
	case s.Rebuilding(m.ID), r.Replica == nil, !r.Replica.IORunning, !r.Replica.SQLRunning, r.Replica.SourceUUID != s.PrimaryUUID:
		return coded.Refused(coded.CodeNotReady, "%s does not replicate from the primary", m.Name).WithHint(later)
	}
	return nil
}

// CheckTurn refuses on the primary while the cluster has other members.
func (u *Uninstall) CheckTurn() error {
	if !u.isPrimary() || len(u.Others) == 0 {
		return nil
	}
	return coded.Refused(coded.CodeIsPrimary, "the primary leaves last, after %s", strings.Join(u.otherReplicas(), ", ")).
		WithHint("run `ha uninstall` there first; for a host that is permanently gone: ha remove NODE --gone")
}

func (u *Uninstall) otherReplicas() (names []string) {
	for _, m := range u.Others {
		if m.ID != u.Primary.ID {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (u *Uninstall) primaryAddress() string {
	return net.JoinHostPort(u.Primary.MySQLHost, strconv.Itoa(u.Primary.MySQLPort))
}
