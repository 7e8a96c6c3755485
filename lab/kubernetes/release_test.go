package kubernetes

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/lab/load"
)

// release is the chart, installed as db in the shell's namespace.
type release struct {
	shell
	values   map[string]string // the lines of values.yaml, by key
	members  []string          // the pods that should exist, sorted
	password string
	acks     []load.Ack // of all steps so far
}

// newRelease starts with the guide's values.
func newRelease(s shell) *release {
	r := &release{shell: s, values: map[string]string{}, members: servers(3)}
	r.set(s.guide("Install", "yaml")...)
	return r
}

func servers(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("db-", i))
	}
	return names
}

// set adds or replaces lines of values.yaml.
func (r *release) set(lines ...string) {
	r.Helper()
	for _, line := range lines {
		key, _, _ := strings.Cut(line, ":")
		r.values[key] = line + "\n"
	}
	r.must(os.WriteFile(r.dir+"/values.yaml", []byte(strings.Join(slices.Collect(maps.Values(r.values)), "")), 0o600))
}

func (r *release) helmCommand() string { return r.guide("Install", "sh")[0] }

// helm changes values and repeats the Helm command.
func (r *release) helm(lines ...string) {
	r.Helper()
	r.set(lines...)
	r.run(r.helmCommand())
}

// delete runs a kubectl delete of pods or claims that come back under the same names, and waits until the old ones are gone.
// kubectl 1.34 can miss that one was replaced, and then waits forever (https://github.com/kubernetes/kubernetes/issues/135562).
func (r *release) delete(command string) {
	r.Helper()
	r.run(command + " --wait=false")
	r.await("kubectl get pods,pvc -o json | jq -e 'all(.items[]; .metadata.deletionTimestamp == null)'")
}

// secret returns one key of a Secret.
func (r *release) secret(name, key string) string {
	r.Helper()
	var secret struct{ Data map[string][]byte }
	r.must(json.Unmarshal([]byte(r.run("kubectl get secret -o json "+name)), &secret))
	if len(secret.Data[key]) == 0 {
		r.Fatalf("the Secret %s has no %s", name, key)
	}
	return string(secret.Data[key])
}

// Selectors for pods.
const (
	members = "ha/member=true"
	routers = "app.kubernetes.io/component=router"
	allPods = "app.kubernetes.io/component" // without the jobs
)

type pod struct {
	UID, Node, IP string
	Created       time.Time
	Restarts      int
}

func (r *release) pods(selector string) (pods map[string]pod) {
	r.Helper()
	r.must(json.Unmarshal([]byte(r.run("kubectl get pods -o json -l "+selector+` | jq '.items | map({(.metadata.name): {uid: .metadata.uid,
		node: .spec.nodeName, ip: .status.podIP, created: .metadata.creationTimestamp, restarts: .status.containerStatuses[0].restartCount}}) | add'`)), &pods))
	return pods
}

// replaced returns those of the pods that have since been removed, replaced or restarted.
func (r *release) replaced(before map[string]pod) []string {
	r.Helper()
	now := r.pods(allPods)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(name string) bool { return now[name] == before[name] })
}

func (r *release) untouched(before map[string]pod) {
	r.Helper()
	if names := r.replaced(before); len(names) > 0 || len(before) == 0 {
		r.Fatalf("of %d pods, these were replaced or restarted: %v", len(before), names)
	}
}

func (r *release) status() (status api.Status, err error) {
	out, err := r.try("kubectl exec db-0 -- ha status -o json")
	if out != "" { // the exit code only repeats the health
		err = json.Unmarshal([]byte(out), &status)
	}
	return status, err
}

// healthy waits until the status is ok, the cluster has exactly the wanted members, and the budget allows a drain.
func (r *release) healthy() (status api.Status) {
	r.Helper()
	r.until("the cluster is healthy", func() (err error) {
		if status, err = r.status(); err != nil {
			return err
		}
		if status.Health != api.HealthOK || !slices.Equal(nodeNames(status), r.members) || status.NoDrain != "" {
			return fmt.Errorf("%s with %v: %s %+v", status.Health, nodeNames(status), status.NoDrain, status.Issues)
		}
		_, err = r.try(`kubectl get pdb db db-router -o json | jq -e 'all(.items[]; .status.disruptionsAllowed == 1)'`)
		return err
	})
	return status
}

func nodeNames(status api.Status) (names []string) {
	for _, n := range status.Nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return names
}

func (r *release) makePrimary(name string) {
	r.Helper()
	if r.healthy().Primary != name {
		r.run("kubectl exec db-0 -- ha switchover --to " + name)
		r.healthy()
	}
}

// explainFailure logs the state of the namespace if the test has failed.
func (r *release) explainFailure() {
	if !r.Failed() {
		return
	}
	out, _ := r.try(`exec 2>&1; set +e; kubectl get pods,pvc,pdb -o wide
		timeout 20 kubectl exec db-0 -- sh -c 'ha status; ha events -n 30'
		for pod in $(kubectl get pods -o name); do
			echo "--- $pod"; timeout 10 kubectl logs --all-containers --tail 40 $pod; timeout 10 kubectl logs --previous --tail 10 $pod 2>/dev/null
		done`)
	r.Log(out)
}
