// This file chooses the next action of a scale-down or an update.

package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// action is what a job does next. With only a text it waits, and the zero value means that it has finished.
type action struct {
	text    string
	detail  error // may change without progress
	command []string
	replace *memberPod
	evict   bool
}

// nextRemoval takes the surplus members out of the cluster. One that does not answer stays until its pod is gone.
func (v *view) nextRemoval() action {
	for name, p := range v.pods {
		if v.surplus(name) && p.agent.Cluster != "" && v.status.Coordinator == "" {
			return action{text: "the cluster has no coordinator that could remove " + name}
		}
	}
	for _, n := range slices.Backward(v.status.Nodes) {
		gone := v.pods[n.Name] == nil
		if !v.surplus(n.Name) || !gone && n.Agent != "up" || v.status.Coordinator == "" {
			continue
		}
		if gone {
			if v.status.Primary == "" || v.status.Primary == n.Name { // its volume may have the last commits
				continue
			}
			return action{text: "removing " + n.Name, command: []string{"remove", "--gone", n.Name}}
		}
		for _, stays := range v.status.Nodes {
			if !v.surplus(stays.Name) && stays.OutOfService != "" {
				return action{text: n.Name + " is not removed while " + stays.OutOfService}
			}
		}
		if v.surplus(v.status.Primary) {
			return v.switchToRemaining()
		}
		return action{text: "removing " + n.Name, command: []string{"remove", n.Name}}
	}
	return action{}
}

func (v *view) switchToRemaining() action {
	able := slices.DeleteFunc(slices.Clone(v.status.Nodes), func(n api.NodeStatus) bool { return v.surplus(n.Name) || n.TakeoverSeconds == nil })
	if len(able) == 0 {
		return action{text: "no remaining server can take over from " + v.status.Primary}
	}
	to := slices.MinFunc(able, func(a, b api.NodeStatus) int { return cmp.Compare(*a.TakeoverSeconds, *b.TakeoverSeconds) })
	return action{text: "switching over to " + to.Name, command: []string{"switchover", "--to", to.Name}}
}

// nextUpdate replaces the pods that do not work, then the other replicas one by one, and last the former primary.
func (v *view) nextUpdate() action {
	if a := v.nextRemoval(); a.text != "" {
		return a
	}
	var outdated, unready []string
	for _, name := range slices.Backward(v.Members) {
		if p := v.pods[name]; p != nil && p.Deleted.IsZero() {
			if v.useless(p) {
				return action{text: "replacing " + name + ", which does not work", replace: p}
			}
			if p.outdated && name != v.status.Primary {
				outdated = append(outdated, name)
			}
		}
		if !v.node(name).Drainable {
			unready = append(unready, name)
		}
	}
	for _, name := range outdated {
		// A former primary may be unable to replicate until it is upgraded.
		n := v.node(name)
		if len(unready) == 0 || slices.Equal(unready, []string{name}) && n.Mysqld == raftfsm.MysqldRunning && n.Doing == "" && n.Maintenance == "" {
			return action{text: "replacing " + name, replace: v.pods[name], evict: true}
		}
	}
	if len(unready) > 0 {
		return v.obstacle(unready)
	}
	if p := v.pods[v.status.Primary]; p != nil && p.outdated {
		return action{text: "switching over from " + p.Name, command: []string{"switchover"}}
	}
	if i := slices.IndexFunc(v.status.Nodes, func(n api.NodeStatus) bool { return v.surplus(n.Name) }); i >= 0 {
		return action{text: "the pod " + v.status.Nodes[i].Name + " still exists"}
	}
	return action{}
}

// useless reports whether a pod does nothing for the cluster, and a new one may do better. The disruption budget would
// protect it, and so prevent the repair.
func (v *view) useless(p *memberPod) bool {
	switch {
	case removed(&v.status, p.agent.Cluster, string(p.agent.Node)): // InitPod lets it join again
		return true
	case !p.outdated || p.initializing:
		return false
	case p.problem != "", p.agent.Node != "" && len(v.agents) == 0:
		return true
	}
	n := v.node(p.Name)
	allVote := !slices.ContainsFunc(v.Members, func(name string) bool { return v.node(name).Agent != "up" })
	return allVote && n.Mysqld == raftfsm.MysqldDown && n.Doing == "" && n.Maintenance == ""
}

// volumeOnFullNode reports whether the spread of the members keeps a pod from the nodes that can reach its volume. Pods
// are scheduled in any order, so one without a volume may have taken its place.
func (p *memberPod) volumeOnFullNode() bool {
	// Kubernetes has changed the wording.
	tied := strings.Contains(p.problem, "PersistentVolume's node affinity") || strings.Contains(p.problem, "volume node affinity conflict")
	return tied && strings.Contains(p.problem, "topology spread constraints")
}

// canDiscardVolume reports whether the cluster works without the volume of a pod, and does not count it as a member.
func (v *view) canDiscardVolume(name string) bool {
	return v.status.Primary != "" && !v.isMember(name)
}

// obstacle describes why pods are not ready. It prefers the cause to its effects on the other pods.
func (v *view) obstacle(unready []string) action {
	for _, name := range unready {
		switch p := v.pods[name]; {
		case p == nil:
			return action{text: name + " does not exist yet"}
		case !p.Deleted.IsZero():
			return action{text: name + " is stopping"}
		case v.status.Primary != "" && p.agent.Cluster != "" && p.agent.Cluster != v.status.Cluster:
			return action{text: fmt.Sprintf("%s has the volume of another cluster; to discard it: kubectl delete pvc/data-%[1]s pod/%[1]s", name)}
		case p.volumeOnFullNode() && v.canDiscardVolume(name):
			return action{text: fmt.Sprintf("%s cannot start where its volume is, because that node or zone has its share of the members; "+
				"to get a copy on a new volume: kubectl delete pvc/data-%[1]s pod/%[1]s", name)}
		case p.problem != "" && !p.initializing:
			reason, message, _ := strings.Cut(p.problem, ": ")
			return action{text: name + " does not run (" + reason + ")", detail: errors.New(cmp.Or(message, "waiting"))}
		}
	}
	if first := v.pods[v.Members[0]]; first.initializing && v.Restore.S3 != "" && len(v.agents) == 0 { // the restore has its own watchdog
		return action{text: fmt.Sprintf("%s is restoring (%.0f min): kubectl logs %[1]s -c init", first.Name, time.Since(first.initBegan).Minutes())}
	}
	for _, name := range unready {
		switch n := v.node(name); {
		case n.ID == "":
			return action{text: name + " has not joined the cluster yet"}
		case n.RebuildPercent != nil:
			return action{text: fmt.Sprintf("%s is being rebuilt: %d %%", name, *n.RebuildPercent)}
		case n.OutOfService != "":
			a := action{text: n.OutOfService}
			for _, i := range v.status.Issues {
				if i.Node == name {
					a.text, a.detail = a.text+" ["+i.Code+"]", errors.Join(a.detail, errors.New(i.Text))
				}
			}
			return a
		}
	}
	return action{text: cmp.Or(v.status.NoDrain, "the coordinator does not answer")}
}
