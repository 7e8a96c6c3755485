// This file chooses the node to back up.

package backup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Best is the --from value that lets Choose select the node to back up.
const Best = "best"

// surveyTimeout limits how long an agent may take to report its node's state.
const surveyTimeout = 3 * time.Second

const (
	// rebuildTimeout limits the wait for a rebuild that has its copy. Until it ends, its donor cannot be backed up.
	rebuildTimeout = 30 * time.Second
	rebuildPoll    = 250 * time.Millisecond
)

// usualLag is the lag up to which the donor of the last backup is chosen again.
const usualLag = time.Minute

// Choose selects the node to back up, and explains the choice in why. If from is the name or ID of a member, it
// selects that member. Otherwise it prefers the eligible replica with the least lag, and then the primary.
// The replica named usual, if any, is preferred while it keeps up, because an incremental backup needs the donor of its base.
// It asks the agents at addrs directly, so it works without a coordinator.
func Choose(ctx context.Context, client *http.Client, addrs []string, from, usual string) (donor raftfsm.Member, why string, err error) {
	for end, waited := time.Now().Add(rebuildTimeout), false; ; waited = true {
		s, v := survey(ctx, client, addrs)
		if len(v.Nodes) == 0 {
			return donor, "", coded.Unreachable("no agent answers at %s", strings.Join(addrs, ", ")).WithHint("`ha status` shows what is wrong")
		}
		s = s.WithReceiverAsPrimary()
		if from != Best && from != "" {
			donor, why, err = chooseNamed(&s, &v, from)
		} else {
			donor, why, err = chooseBest(&s, &v, usual)
		}
		switch {
		case err == nil && waited: // the donor may learn of the rebuild's end a moment after the other agents
			return donor, why, wait.For(ctx, rebuildPoll)
		case err == nil, coded.ExitCode(err) == coded.ExitUsage, !rebuildEnding(&s, &v, donor.ID), time.Now().After(end):
			return donor, why, err
		case !wait.Sleep(ctx, rebuildPoll):
			return donor, "", ctx.Err()
		}
	}
}

// rebuildEnding reports whether a rebuild from donor, or from any node if that is "", has finished its transfer.
func rebuildEnding(s *raftfsm.State, v *raftfsm.View, donor raftfsm.NodeID) bool {
	return slices.ContainsFunc(s.Rebuilds, func(r raftfsm.Rebuild) bool {
		to := v.Node(r.Recipient).Report
		return (donor == "" || donor == r.Donor) && to != nil && to.Rebuild != nil && to.Rebuild.Index == r.Index &&
			to.Rebuild.Phase != raftfsm.CopyPreparing && to.Rebuild.Phase != raftfsm.CopyRunning
	})
}

// survey queries every agent. It returns the newest cluster state among the responses, and each node's report.
func survey(ctx context.Context, client *http.Client, addrs []string) (s raftfsm.State, v raftfsm.View) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	selves := make([]api.Self, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(contain.Func(ctx, func() {
			one := api.Client{HTTP: client, Addrs: []string{addr}}
			_, _ = one.Get(ctx, api.PathSelf, &selves[i]) // a node that sends no report is not chosen
		}))
	}
	wg.Wait()
	var checkpoints []raftfsm.Checkpoint // use each node's own copy of its checkpoint: another node's copy may be newer than the report
	for _, self := range selves {
		if self.State.Version > s.Version {
			s = self.State
		}
		if self.Report != nil {
			v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: self.Node, Report: self.Report})
			checkpoints = append(checkpoints, raftfsm.Checkpoint{Node: self.Node, Set: self.State.Checkpoint(self.Node)})
		}
	}
	s.Checkpoints = checkpoints
	return s, v
}

func chooseNamed(s *raftfsm.State, v *raftfsm.View, from string) (raftfsm.Member, string, error) {
	var names []string
	for _, m := range s.Members {
		if m.Name != from && string(m.ID) != from {
			names = append(names, m.Name)
			continue
		}
		switch no := raftfsm.Fitness(s, v, m.ID, raftfsm.UseBackup); no.Code {
		case "":
			return m, "this node was requested with --from", nil
		case coded.CodeDonorBusy, coded.CodeRebuilding, coded.CodeLoading:
			return m, "", coded.Busy("%s cannot be backed up now: %s", m.Name, no.Text).
				WithHint("wait for that operation to finish, or choose another donor with --from")
		default:
			return m, "", coded.Refused(coded.CodeNoDonor, "%s cannot be backed up: %s", m.Name, no.Text).
				WithHint("choose another donor with --from, or --from best")
		}
	}
	slices.Sort(names)
	return raftfsm.Member{}, "", coded.Usage("there is no node %q", from).WithHint("Nodes: %s; or use --from best to let ha choose.", strings.Join(names, ", "))
}

// ofNewestRelease drops the members whose agent is older than another's, because it may be unable to pack or encrypt.
func ofNewestRelease(members []raftfsm.Member, v *raftfsm.View) []raftfsm.Member {
	newest := 0
	for _, m := range members {
		newest = max(newest, v.Node(m.ID).Report.Level)
	}
	return slices.DeleteFunc(members, func(m raftfsm.Member) bool { return v.Node(m.ID).Report.Level < newest })
}

func chooseBest(s *raftfsm.State, v *raftfsm.View, usual string) (raftfsm.Member, string, error) {
	var reasons []string
	var replicas, others []raftfsm.Member // others are used only if no replica is eligible
	for _, m := range s.DataMembers() {
		no, r := raftfsm.Fitness(s, v, m.ID, raftfsm.UseBackup), v.Node(m.ID).Report
		switch {
		case no.Code != "":
			reasons = append(reasons, no.Text)
		case m.ID == s.Primary && s.External == nil:
			others = slices.Insert(others, 0, m)
		case r.Replica == nil || !r.Replica.IORunning || !r.Replica.SQLRunning:
			reasons = append(reasons, m.Name+" does not replicate")
		case m.Maintained(): // its operator may stop or change the server at any time
			others, reasons = append(others, m), append(reasons, m.Name+" is under maintenance")
		case raftfsm.Avoided(s, v, m.ID, raftfsm.UseBackup):
			others, reasons = append(others, m), append(reasons, m.Name+" is delayed on purpose")
		default:
			replicas = append(replicas, m)
		}
	}
	replicas = ofNewestRelease(replicas, v)
	slices.Sort(reasons)
	because := cmp.Or(strings.Join(reasons, "; "), "the cluster has no replica")
	lag := func(m raftfsm.Member) time.Duration { return v.Node(m.ID).Report.Replica.Lag }
	switch i := slices.IndexFunc(replicas, func(m raftfsm.Member) bool { return m.Name == usual && lag(m) <= usualLag }); {
	case i >= 0:
		return replicas[i], "the donor of the last backup", nil
	case len(replicas) > 0:
		m := slices.MinFunc(replicas, func(a, b raftfsm.Member) int { return cmp.Or(cmp.Compare(lag(a), lag(b)), cmp.Compare(a.Name, b.Name)) })
		return m, fmt.Sprintf("the replica with the least lag (%.1f s)", lag(m).Seconds()), nil
	case len(others) == 0:
		return raftfsm.Member{}, "", coded.Refused(coded.CodeNoDonor, "no node can be backed up: %s", because).WithHint("`ha status` shows what is wrong")
	case others[0].ID == s.Primary:
		return others[0], "the primary, because no replica is eligible (" + because + ")", nil
	}
	return others[0], "no other node is eligible (" + because + ")", nil
}
