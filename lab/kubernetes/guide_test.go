package kubernetes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/lab/load"
)

// TestGuide runs each step on a healthy release with three servers, so -run can select any of them.
//
//ha:run mysql=release mariadb=release alone needs=kubernetes -server=$FLAVOR
func TestGuide(t *testing.T) {
	r := newRelease(newShell(t, "guide"))
	r.loadImage(*server, "1")
	r.loadImage(*server, "2")
	broken := false
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"install", r.checkInstallation},
		{"update", r.update},
		{"update_with_typo", r.updateWithTypo},
		{"update_that_stalls", r.updateThatStalls},
		{"update_while_pod_is_down", r.updateWhilePodIsDown},
		{"replace_routers", r.replaceRouters},
		{"drain", r.drainEachNode},
		{"scale", r.scaleUpAndDown},
		{"rotate_secret", r.rotateSecret},
		{"lose_node_without_control_plane", r.loseNodeWithoutControlPlane},
		{"lose_volume", r.loseVolume},
		{"lose_node_and_drain", r.loseNodeAndDrain},
		{"delete_all_pods", r.deleteAllPods},
		{"restore", r.restoreCopy},
		{"refusals", r.refusals},
		{"reinstall", r.reinstall},
		{"lose_all_volumes", r.loseAllVolumes}, // which ends the release
	} {
		t.Run(step.name, func(t *testing.T) {
			if broken {
				t.Skip("an earlier step did not finish")
			}
			r.T, broken = t, true
			defer r.explainFailure()
			if r.password == "" {
				r.helm()
				r.firstLogin()
			}
			step.run()
			broken = false
		})
	}
	r.T = t
	r.run("kubectl delete namespace guide --wait=false; kubectl uncordon node{1..3}")
	t.Run("template", testTemplate)
}

// firstLogin does not wait, because the cluster must work when the installation returns.
func (r *release) firstLogin() {
	commands := r.guide("Install", "sh")
	r.run(commands[1])
	r.password = r.run(commands[2])
	r.must(load.CreateTable(r.Context(), []load.Server{r.service("db")}))
}

func (r *release) checkInstallation() {
	r.withoutErrors(func() {
		r.refused("kubectl run unrestricted --image example/ha:1 --dry-run=server", `violates PodSecurity "restricted`)
		status, pods, zones := r.healthy(), r.pods(members), map[string]bool{}
		for _, n := range status.Nodes {
			if zones[n.Zone] || n.Zone != strings.Replace(pods[n.Name].Node, "node", "zone", 1) {
				r.Errorf("%s on %s has the zone %q, which is wrong or shared", n.Name, pods[n.Name].Node, n.Zone)
			}
			zones[n.Zone] = true
		}
		version := r.query(r.service("db"), "SELECT @@version")
		if r.Log("the servers run", version); strings.Contains(version, "MariaDB") != (*server == "mariadb") {
			r.Errorf("that is not %s", *server)
		}
		r.checkMaxConnections("500")
		if name := r.query(r.service("db-read"), "SELECT @@hostname FROM load_rows LIMIT 1"); name == status.Primary || !slices.Contains(r.members, name) {
			r.Errorf("the read Service leads to %s, and the primary is %s", name, status.Primary)
		}
		r.checkSecrets()
	})
}

func (r *release) reinstall() {
	cluster := r.healthy().Cluster
	r.run("helm uninstall db; kubectl wait --for=delete pods --timeout=3m -l " + allPods)
	r.run(`kubectl get secret db-cluster -o json | jq -e '.metadata.annotations["ha/version"] | length > 0'`)
	r.helm()
	r.withoutErrors(func() {
		if now := r.healthy().Cluster; now != cluster {
			r.Errorf("the cluster %s has become %s", cluster, now)
		}
	})
}

const witness, delayed = "db-witness-0", "db-delayed-0"

// testTemplate installs and updates two servers, a witness and a delayed replica without a Helm release.
func testTemplate(t *testing.T) {
	r := newRelease(newShell(t, "template"))
	defer r.explainFailure()
	apply := strings.Join(r.guide("Without Helm's releases", "sh"), "\n")
	r.members = append(servers(2), delayed, witness)
	r.set("servers: 2", "witness: {enabled: true}", "delayedReplica: 1h")
	r.run(apply)
	r.firstLogin()
	r.withoutErrors(func() {
		r.set("image: example/ha:2", "router: {image: 'example/ha:1'}", "options: {max_connections: 600}")
		r.checkUpdate(func() { r.run(apply) })
		r.checkMaxConnections("600")
	})
	r.recreateWithRefusedOption()
	r.checkDelay()
}

// checkDelay uses a new schema, because a delayed replica may get a current copy until it has applied its first transaction.
func (r *release) checkDelay() {
	const grace = 5 * time.Second // a replica without a delay needs milliseconds
	count := func(pod string) string {
		return `kubectl exec ` + pod + ` -- mysql -uroot -Ne "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'late'"`
	}
	r.makePrimary("db-0")
	r.run(`kubectl exec db-0 -- mysql -uroot -e "CREATE SCHEMA late"`)
	r.await(count("db-1") + " | grep -x 1")
	time.Sleep(grace)
	r.healthy()
	if r.run(count(delayed)) != "0" {
		r.Errorf("the delayed replica has a schema that was created %s ago", grace)
	}
}

// recreateWithRefusedOption checks that a pod does not start until the values are corrected.
func (r *release) recreateWithRefusedOption() {
	commands := r.guide("Without Helm's releases", "sh")
	r.makePrimary("db-0")
	r.set("options: {max_connections: 600, lower_case_table_names: 1}")
	r.run(strings.Join(commands[:2], "\n"))
	r.await("kubectl logs job/db-prepare | grep 'must stay'")
	r.delete("kubectl delete pod db-1")
	r.await("kubectl logs db-1 -c init | grep 'must stay'")
	r.set("options: {max_connections: 600}")
	r.run(strings.Join(commands, "\n"))
	r.healthy()
}
