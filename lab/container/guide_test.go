package container

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/polltest"
	"ha/lab/load"
)

//ha:package mysql=release mariadb=release alone needs=container -server=$FLAVOR

var nodes = []string{"db1", "db2", "db3"}

// cluster is the guide's cluster, with writers that go through the router's published port.
type cluster struct {
	shell
	id     string
	writes *load.Load
}

func TestGuide(t *testing.T) {
	c := &cluster{shell: newShell(t)}
	c.step("start", c.guide("Start a cluster"))
	c.run(c.guide("Connect"))
	router := []load.Server{c.login("router", "app", "127.0.0.1:6446")}
	c.must(load.CreateTable(t.Context(), router))
	var err error
	c.writes, err = load.Start(t.Context(), slices.Repeat(router, 2), 80*time.Millisecond)
	c.must(err)
	defer c.writes.Stop()

	for _, node := range nodes {
		c.stopPrimary(node)
		c.killPrimary(node)
		c.step("replace "+node, strings.ReplaceAll(c.guide("Replace a node"), "db1", node))
	}
	c.cleanStep("stop all nodes, but not the router", "docker compose stop db1 db2 db3; docker compose start")
	c.restartOnNewAddresses()

	var servers []load.Server
	for i, address := range c.addresses() {
		servers = append(servers, c.login(nodes[i], "root", address+":3306"))
	}
	verdict, err := load.Check(t.Context(), servers, c.writes.Stop(), -1, time.Minute)
	c.must(err)
	if t.Log(verdict); !verdict.OK() {
		t.Fail()
	}
}

func name(node string) string { return "ha-" + node + "-1" }

func (c *cluster) login(server, user, address string) load.Server {
	return load.Server{Name: server, DSN: fmt.Sprintf("%s:%s@tcp(%s)/app?timeout=2s", user, c.run("cat secrets/"+user+"-password"), address)}
}

func (c *cluster) addresses() (all []string) {
	for _, node := range nodes {
		all = append(all, c.run("docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "+name(node)))
	}
	return all
}

// status waits until a node reports a healthy cluster of three.
func (c *cluster) status(node string) (st api.Status) {
	c.Helper()
	text := c.await("docker exec " + name(node) + ` ha status -o json >status.json && jq -e 'select(.ack_set | length == 2)' status.json || ! jq .issues status.json`)
	c.must(json.Unmarshal([]byte(text), &st))
	return st
}

// step runs a script, and waits until all nodes are healthy members of the original cluster.
func (c *cluster) step(what, script string) {
	c.Helper()
	began := time.Now()
	c.run(script)
	took := time.Since(began)
	for _, node := range nodes {
		st := c.status(node)
		if c.id == "" {
			c.id = st.Cluster
		}
		if st.Cluster != c.id || len(st.Nodes) != len(nodes) {
			c.Fatalf("%s: %s is one of %d nodes in cluster %s, not in %s", what, node, len(st.Nodes), st.Cluster, c.id)
		}
	}
	if c.writes != nil {
		c.awaitWrites()
	}
	c.Logf("%s: the commands took %.1f s, healthy after %.1f s", what, took.Seconds(), time.Since(began).Seconds())
}

// cleanStep is a step that must cause no crash recovery.
func (c *cluster) cleanStep(what, script string) {
	c.Helper()
	count := func() (all []int) {
		for _, node := range nodes {
			all = append(all, c.recoveries("ha_"+node))
		}
		return all
	}
	before := count()
	c.step(what, script)
	if after := count(); !slices.Equal(before, after) {
		c.Fatalf("%s: crash recoveries went from %v to %v", what, before, after)
	}
}

func (c *cluster) awaitWrites() {
	c.Helper()
	want := c.writes.Count() + 20
	polltest.Eventually(c.T, time.Minute, "writes through the router", func() bool { return c.writes.Count() >= want })
}

func (c *cluster) promote(node string) {
	c.Helper()
	if c.status(node).Primary != node {
		c.run("docker exec " + name(node) + " ha switchover --to " + node)
		c.status(node)
	}
}

func (c *cluster) stopPrimary(node string) {
	c.promote(node)
	failed := c.writes.Failed()
	c.cleanStep("stop "+node, strings.ReplaceAll(c.guide("Stop a node"), "db1", node))
	if failed = c.writes.Failed() - failed; failed > 0 || c.status(node).Primary == node {
		c.Fatalf("after the stop of %s, %d writes have failed and %s is the primary", node, failed, c.status(node).Primary)
	}
}

func (c *cluster) killPrimary(node string) {
	c.promote(node)
	before := c.recoveries("ha_" + node)
	c.run("docker compose kill " + node)
	c.awaitWrites()
	c.step("start the killed "+node, "docker compose start "+node)
	if c.recoveries("ha_"+node) == before {
		c.Fatal("the test cannot recognize a crash recovery")
	}
}

func (c *cluster) restartOnNewAddresses() {
	before := c.addresses()
	c.run("echo 'networks: {default: {ipam: {config: [{subnet: 10.77.0.0/24}]}}}' >compose.override.yaml")
	c.cleanStep("restart on new addresses", c.guide("Restart the cluster"))
	if after := c.addresses(); slices.ContainsFunc(after, func(a string) bool { return slices.Contains(before, a) }) {
		c.Fatalf("the addresses were %v and are %v", before, after)
	}
}
