package kubernetes

import (
	"slices"
	"strings"
	"time"

	"ha/lab/load"
)

var nodes = []string{"node1", "node2", "node3"}

func nodesExcept(node string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return n == node })
}

func (r *release) hasRouter(node string) bool {
	return len(r.pods(routers+" --field-selector spec.nodeName="+node)) > 0
}

func (r *release) memberWithoutRouter() (name, node string) {
	for name, p := range r.pods(members) {
		if !r.hasRouter(p.Node) {
			return name, p.Node
		}
	}
	r.Fatal("every member shares its node with a router")
	return "", ""
}

func (r *release) drainCommands(node string) (drain, uncordon string) {
	lines := r.guide("Drain a node", "sh")
	return strings.ReplaceAll(lines[0], "NODE", node), strings.ReplaceAll(lines[1], "NODE", node)
}

func (r *release) checkDrainIsRefused(node string) {
	r.Helper()
	drain, uncordon := r.drainCommands(node)
	r.refused(drain+" --timeout=3s --pod-selector="+members, "would violate the pod's disruption budget")
	r.run(uncordon)
}

// drainEachNode begins with a node that has the primary and no router.
func (r *release) drainEachNode() {
	name, first := r.memberWithoutRouter()
	r.makePrimary(name)
	for _, node := range append([]string{first}, nodesExcept(first)...) {
		hasRouter := r.hasRouter(node)
		r.Logf("draining %s (with a router: %t)", node, hasRouter)
		pool, session := r.underLoad(func() {
			drain, uncordon := r.drainCommands(node)
			r.run(drain)
			if node == first {
				r.checkDrainIsRefused(nodesExcept(node)[0])
			}
			r.run(uncordon)
		})
		if !hasRouter && (pool > 0 || len(session) > 0) {
			r.Error("the clients got errors")
		}
	}
}

// avoid makes the clients reach the Services through another node.
func (r *release) avoid(node string) {
	r.run("ip route replace 10.82.0.0/24 via 10.80.0.1" + strings.TrimPrefix(nodesExcept(node)[0], "node"))
}

func (r *release) loseNodeWithoutControlPlane() {
	const controlPlane = " $(cat ~/{kube-apiserver,coredns}.pid)"
	var router pod
	for _, router = range r.pods(routers) {
		break
	}
	pods := r.pods(members)
	if pods[r.healthy().Primary].Node == router.Node {
		r.run("kubectl exec db-0 -- ha switchover")
	}
	before := r.healthy()
	node := pods[before.Primary].Node
	r.avoid(node)
	r.underLoad(func() {
		through := r.server("router", router.IP+":6446")
		client, err := load.Start(r.Context(), []load.Server{through}, pace)
		r.must(err)
		r.run("kill -STOP" + controlPlane)
		defer r.run("ip link set " + node + " up; kill -CONT" + controlPlane)
		r.refused("kubectl get --raw /readyz --request-timeout=1s", "Unable to connect")
		r.must(load.Settle(r.Context(), client))
		cut := time.Now()
		r.run("ip link set " + node + " down")
		r.must(load.Settle(r.Context(), client))
		acks := client.Stop()
		r.acks = append(r.acks, acks...)
		pause, primary := load.Gap(acks, cut, time.Now()), r.query(through, "SELECT @@hostname")
		r.Logf("%s was cut off (coordinator: %s); a client of a surviving router wrote to %s after %.1f s and %d errors",
			before.Primary, before.Coordinator, primary, pause.Seconds(), client.Failed())
		if pause > 5*time.Second || primary == before.Primary {
			r.Error("want another primary within 5 s")
		}
	})
}

// loseNodeAndDrain measures how late the budget learns of a lost replica. The coordinator stays, because its loss shows at once.
func (r *release) loseNodeAndDrain() {
	status := r.healthy()
	name := r.members[slices.IndexFunc(r.members, func(name string) bool { return name != status.Primary && name != status.Coordinator })]
	node := r.pods(members)[name].Node
	r.avoid(node)
	r.underLoad(func() {
		defer r.run("ip link set " + node + " up")
		cut := time.Now()
		// Kubernetes itself needs at least 40 s to notice the loss, so the lost pod is the last one that counts as healthy.
		// disruptionsAllowed is 0 earlier, but an unready pod may be evicted as long as enough others are ready.
		r.run("ip link set " + node + " down; kubectl wait pdb/db --for=jsonpath={.status.currentHealthy}=1 --timeout=20s")
		r.Logf("the budget refused drains %.1f s after the loss of %s", time.Since(cut).Seconds(), name)
		for _, other := range nodesExcept(node) {
			r.checkDrainIsRefused(other)
		}
	})
}

func (r *release) loseVolume() {
	const volume = "kubectl get pvc data-db-1 -o jsonpath={.spec.volumeName}"
	r.makePrimary("db-1")
	old := r.run(volume)
	r.underLoad(func() { r.delete(r.guide("Replace a lost volume", "sh")[0]) })
	if r.run(volume) == old {
		r.Error("db-1 still has its volume")
	}
}

func (r *release) deleteAllPods() {
	r.underLoad(func() { r.delete("kubectl delete pods --all") })
}

func (r *release) loseAllVolumes() {
	r.delete("kubectl delete pvc,pods -l " + members)
	// If an old pod still answers when the new db-0 starts, db-0 waits for that cluster instead.
	r.await("kubectl logs db-0 -c init | grep HA-NO-DATA || kubectl logs db-0 | grep 'waiting to rejoin'")
	if out, err := r.try("kubectl exec db-1 -- ha status"); err == nil {
		r.Errorf("the other pods have started an empty cluster:\n%s", out)
	}
}
