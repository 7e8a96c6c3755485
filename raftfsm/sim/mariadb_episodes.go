package sim

// mariadbProfiles are drawn for some of MariaDB's seeds, and in place of the profiles for features that only MySQL has.
var mariadbProfiles = []profile{
	{"restarts", []int{2, 3, 3, 4}, 3000, 30, map[string]int{
		"restarted":   6,
		"unapplied":   2,
		"interrupted": 1,
		"slow":        2,
		"mysqld":      2,
		"host":        1,
		"lead":        1,
		"step":        1,
	}},
	{"backlog", []int{3, 3, 4}, 3000, 30, map[string]int{"backlog": 5, "standing": 3, "chained": 3, "lead": 1, "step": 1, "own": 1}},
	{"identity", []int{2, 3, 3, 4}, 6000, 40, map[string]int{"tail": 4, "recopied": 4, "interrupted": 3, "switchover": 2, "lead": 1}},
}

// lagOthers stops all replicas but one from receiving.
func (g *generator) lagOthers(from, until int64, but string) {
	for _, id := range g.s.Nodes {
		g.at(from, "lag %s", id)
		g.at(until, "catchup %s", id)
		g.at(until, "slow %s 0", id)
	}
	g.at(from, "catchup %s", but)
}

// restarted restarts the only acker of rows that it has not applied, and kills the primary once that acker
// replicates again.
func (g *generator) restarted() {
	r, dead := g.replica(), g.t+g.span(20, 200)
	g.lagOthers(g.t, dead+g.span(2000, 4000), r)
	g.at(g.t, "slow %s %d", r, g.span(0, 400))
	g.burst(g.t+5, 4)
	g.at(dead, "kill mysqld %s", r)
	g.at(dead, "lag %s", r)
	g.on(dead, g.of("token:follow", "done:follow"), 1, g.span(0, 50), "kill %s P", g.of("mysqld", "host"))
	g.t = dead + g.span(3000, 6000)
	g.startAll(g.t)
}

// backlog replaces the primary twice while the replicas have much to apply.
func (g *generator) backlog() {
	for _, id := range g.s.Nodes {
		g.at(g.t, "slow %s %d", id, g.span(0, 300))
		g.at(g.t+g.span(1000, 5000), "slow %s 0", id)
	}
	g.burst(g.t+5, 8)
	t := g.t + g.span(40, 600)
	g.at(t, "%s", g.of("kill host P", "kill mysqld P", "freeze host P", "switchover "+g.replica()))
	g.on(t, g.of("token:follow", "done:follow", "commit:settle"), 1, g.span(0, 50), "kill %s P", g.of("mysqld", "host"))
	g.t += g.span(3000, 8000)
	for _, id := range g.s.Nodes {
		g.at(g.t, "thaw host %s", id)
	}
	g.startAll(g.t)
}

// chained starts a switchover whose target falls behind just before an acker with a backlog is pointed at it.
func (g *generator) chained() {
	target := g.replica()
	for _, id := range g.s.Nodes {
		g.at(g.t, "slow %s %d", id, g.span(50, 200))
		g.at(g.t+2000, "slow %s 0", id)
		g.at(g.t+2000, "catchup %s", id)
	}
	g.at(g.t, "slow %s 0", target)
	g.at(g.t, "trap order follow any late %d", g.span(50, 400))
	g.at(g.t+1, "switchover %s", target)
	g.on(g.t, "sent:follow", 1, 0, "lag %s", target)
	for i := range int64(3) {
		g.writes++
		g.on(g.t, "sent:follow", 1, 1+i, "write T%d at P", g.writes)
	}
	if g.chance(60) {
		g.on(g.t, "done:follow", 1, g.span(0, 100), "kill %s P", g.of("mysqld", "host"))
	}
	g.t += g.span(2000, 6000)
	g.startAll(g.t)
}

// standing stops the applier of the only acker of some rows, which then has to leave the ack set.
func (g *generator) standing() {
	r := g.replica()
	g.lagOthers(g.t, g.t+g.span(500, 4000), r)
	g.at(g.t, "break %s", r)
	g.burst(g.t+5, 3)
	if g.chance(30) {
		g.at(g.t+g.span(20, 200), "kill mysqld %s", r)
	}
	g.on(g.t, g.of("done:exclude", "done:follow"), 1, g.span(0, 50), "kill %s P", g.of("mysqld", "host"))
	g.t += g.span(3000, 6000)
	for _, id := range g.s.Nodes {
		g.at(g.t, "mend %s", id)
	}
	g.startAll(g.t)
}

// interrupted has a client kill a commit that waits, and often ends the primary soon afterwards.
func (g *generator) interrupted() {
	end := g.t + g.span(20, 1500)
	g.lagOthers(g.t, end, "P")
	g.burst(g.t+2, 3)
	g.at(g.t+15, "killquery P")
	if g.chance(60) {
		g.at(end+g.span(-4, 1000), "kill %s P", g.of("mysqld", "host"))
	}
	g.t = end + g.span(1000, 5000)
	g.startAll(g.t)
}

// recopied makes a server the primary after it was rebuilt, often because its last commits could not be truncated.
func (g *generator) recopied() {
	if g.chance(50) {
		g.lagOthers(g.t, g.t+30, "P")
		g.writes++
		g.at(g.t+2, "write T%d at P lasting", g.writes)
		g.burst(g.t+3, 4)
		g.at(g.t+28, "kill mysqld P")
	} else {
		g.at(g.t, "rebuild %s", g.replica())
	}
	g.on(g.t, "done:swap", 1, g.span(2000, 4000), "switchover it")
	g.t += g.span(4000, 9000)
}
