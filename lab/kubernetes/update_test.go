package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

func (r *release) checkMaxConnections(want string) {
	r.Helper()
	for name, p := range r.pods("app.kubernetes.io/component=server") {
		if got := r.query(r.server(name, p.IP+":3306"), "SELECT @@max_connections"); got != want {
			r.Errorf("%s has max_connections = %s, want %s", name, got, want)
		}
	}
}

// checkUpdate checks that an update replaces all members with one switchover and the primary last, and keeps the secrets.
func (r *release) checkUpdate(update func()) {
	r.Helper()
	const secrets = "kubectl get secret db-{cluster,account,router,monitoring} -o jsonpath={..data}"
	before, old, oldSecrets := r.healthy(), r.pods(allPods), r.run(secrets)
	update()
	if names := r.replaced(old); !slices.Equal(names, r.members) {
		r.Errorf("the update replaced %v, want %v", names, r.members)
	}
	after, pods := r.healthy(), r.pods(members)
	if after.Epoch != before.Epoch+1 || after.Primary == before.Primary {
		r.Errorf("want one switchover, but %s in epoch %d became %s in epoch %d", before.Primary, before.Epoch, after.Primary, after.Epoch)
	}
	for name, p := range pods {
		if name != before.Primary && !p.Created.Before(pods[before.Primary].Created) {
			r.Errorf("%s was not replaced before the primary %s", name, before.Primary)
		}
	}
	if r.run(secrets) != oldSecrets {
		r.Error("the update changed a Secret")
	}
}

func (r *release) update() {
	r.makePrimary("db-2") // which a rolling update would replace first
	r.withoutErrors(func() {
		r.checkUpdate(func() {
			r.helm("image: example/ha:2", "router: {image: 'example/ha:1'}", "options: {max_connections: 600}")
		})
		r.checkMaxConnections("600")
		r.Log(r.run(strings.Join(r.guide("Update", "sh"), "\n")))
	})
}

// refusedBy checks that the Helm command fails in a job, whose log gives the reason.
func (r *release) refusedBy(job, flags, reason string) {
	r.Helper()
	r.refused(r.helmCommand()+" "+flags, job)
	if log := r.run("kubectl logs job/" + job); !strings.Contains(log, reason) {
		r.Errorf("the log of %s lacks %q:\n%s", job, reason, log)
	}
}

// refusals tries changes that an empty server would accept, but that do not suit the existing cluster.
func (r *release) refusals() {
	store := func(secret string) {
		r.run(fmt.Sprintf(`kubectl patch secret db-cluster -p '{"stringData": {"secret": %q}}'`, secret))
	}
	r.withoutErrors(func() {
		pods, secret, credential := r.pods(allPods), r.secret("db-cluster", "secret"), r.secret("db-router", "credential")
		r.refusedBy("db-prepare", "--set options.lower_case_table_names=1", "lower_case_table_names must stay")
		r.refusedBy("db-prepare", "--set restore.s3=backups/other,restore.endpoint=http://10.80.0.1:1", "HA-NOT-EMPTY")
		store(r.run("~/ha keygen"))
		r.refusedBy("db-prepare", "", "HA-WRONG-SECRET")
		if r.secret("db-router", "credential") != credential {
			r.Error("the routers got a credential for the wrong secret")
		}
		store(secret)
		r.run("kubectl annotate pods --all refresh=now") // the kubelet would take a minute to update the files
		r.untouched(pods)
	})
}

func (r *release) updateWithTypo() {
	r.withoutErrors(func() {
		const generation = "kubectl get statefulset db -o jsonpath={.metadata.generation}"
		pods, before := r.pods(allPods), r.run(generation)
		r.refusedBy("db-prepare", "--set options.max_conections=700", "conections")
		if r.untouched(pods); r.run(generation) != before {
			r.Error("the StatefulSet has changed")
		}
		r.helm()
		r.untouched(pods)
	})
}

// updateThatStalls passes the check of the configuration, but no node has room for the new pods.
func (r *release) updateThatStalls() {
	r.withoutErrors(func() {
		primary, pods := r.healthy().Primary, r.pods(allPods)
		r.refusedBy("db-apply", "--set resources.requests.cpu=10000,stallMinutes=1", "Insufficient cpu")
		r.run("helm rollback db")
		if names := r.replaced(pods); len(names) != 1 || names[0] == primary {
			r.Errorf("%v were replaced, want one replica of %s", names, primary)
		}
	})
}

func (r *release) updateWhilePodIsDown() {
	down, node := r.memberWithoutRouter()
	if r.healthy().Primary == down {
		r.run("kubectl exec db-0 -- ha switchover")
	}
	r.withoutErrors(func() {
		r.checkUpdate(func() {
			drain, uncordon := r.drainCommands(node)
			r.run(drain + "; kubectl delete job db-apply")
			others := r.pods(allPods)
			delete(others, down)
			r.set("podAnnotations: {restart: '1'}")
			command, done := r.helmCommand(), make(chan error, 1)
			go func() {
				_, err := r.try(command)
				done <- err
			}()
			r.await("kubectl logs job/db-apply | grep " + down)
			select {
			case err := <-done:
				r.Fatalf("the update ended without %s: %v", down, err)
			case <-time.After(10 * time.Second): // the job decides once a second
			}
			r.untouched(others)
			r.run(uncordon)
			r.must(<-done)
		})
	})
}

func (r *release) replaceRouters() {
	pods, old := r.pods(members), r.pods(routers)
	pool, session := r.underLoad(func() {
		r.helm("router: {image: 'example/ha:2'}")
		for name := range old {
			r.run("kubectl wait --for=delete --timeout=2m pod/" + name)
		}
	})
	if pool > 1 || len(session) != 1 || !strings.Contains(session[0].Error(), "BEGIN") {
		r.Error("a client should lose its connection once, between two transactions")
	}
	r.untouched(pods)
}

func (r *release) scaleUpAndDown() {
	const table = "kubectl exec db-3 -- stat -c '%i %w' /var/lib/mysql/data/app/load_rows.ibd"
	pods := r.pods(allPods)
	r.scale(5)
	file := r.run(table)
	r.makePrimary("db-4")
	r.scale(3)
	r.scale(4)
	if r.run(table) != file {
		r.Error("db-3 got a new copy instead of catching up on its old volume")
	}
	// Two members that start at once can get volumes on the same node, which then has room for only one of them.
	r.replaceVolume("db-4", r.pods(members)["db-3"].Node)
	const advice = "kubectl delete pvc/data-db-4 pod/db-4"
	r.refusedBy("db-apply", "--set servers=5,stallMinutes=1", advice)
	r.delete(advice)
	r.scale(5)
	r.scale(3)
	r.untouched(pods)
}

// replaceVolume gives a pod that does not exist an empty volume on the given node.
func (r *release) replaceVolume(name, node string) {
	r.Helper()
	r.run(fmt.Sprintf(`set -e
		volume=$(kubectl get pv -o json | jq -r '[.items[] | select(.status.phase == "Available") | .metadata.name | select(startswith("%[2]s-"))][0]')
		claim=$(kubectl get pvc data-%[1]s -o json |
			jq --arg volume "$volume" '{apiVersion, kind, metadata: (.metadata | {name, labels}), spec: (.spec | .volumeName = $volume)}')
		kubectl delete pvc data-%[1]s
		kubectl create -f - <<<"$claim"`, name, node))
}

func (r *release) scale(n int) {
	r.withoutErrors(func() {
		r.members = servers(n)
		r.helm(fmt.Sprint("servers: ", n))
		status, err := r.status()
		r.must(err)
		if names := nodeNames(status); !slices.Equal(names, r.members) {
			r.Errorf("after scaling to %d, the members are %v", n, names)
		}
		r.await(fmt.Sprintf("test $(kubectl get pods -o name -l %s | wc -l) = %d", members, n))
		// A dead voter would make three members undrainable, which healthy detects.
		for _, node := range r.healthy().Nodes {
			if n == 3 && node.Raft != "voter" && node.Raft != "leader" {
				r.Errorf("%s has no vote", node.Name)
			}
		}
	})
}
