package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

// Empty hosts join under load by just starting their agents with a join list. Each is cloned from
// a replica, replicates, acknowledges, and votes if the number of voters stays odd. `make suite NAME=join
// SIZE=5` (HA_JOIN_GB) uses that many GB, adds a single host first, and prints the times.
func TestEmptyHostsJoin(t *testing.T) {
	gb, _ := strconv.ParseFloat(os.Getenv("HA_JOIN_GB"), 64)
	c := copies{newE2E(t, "127.0.112.0")}
	c.fill(max(mysqltest.ByFlavor(t, fillMB, fillMB+48), int(gb*1000))) // a new MariaDB is smaller, and small data are not copied
	st := c.healthy()
	c.sized(st.Primary)
	if gb > 0 {
		c.joined(st, c.added())
		st = c.healthy()
	}
	one, two := c.added(), c.added()
	c.joined(st, one, two)
	voters := 0
	for _, n := range c.healthy().Nodes {
		if n.Raft == "leader" || n.Raft == "voter" {
			voters++
		}
	}
	if voters != 5 {
		t.Errorf("%d of %d nodes vote", voters, len(c.Nodes))
	}
	if a, b := c.rebuild(one.Name).Donor, c.rebuild(two.Name).Donor; a == b {
		t.Errorf("both were copied from %s", a)
	}
	c.check()
}

// fill writes mb MB.
func (c copies) fill(mb int) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 15*time.Minute)
	defer cancel()
	if err := load.Fill(ctx, c.root(c.healthy().Primary), mb); err != nil {
		c.Fatal(err)
	}
	c.healthy()
}

// sized waits until an agent has measured the large data directory.
func (c copies) sized(node string) {
	c.Helper()
	cluster, err := c.Cluster()
	if err != nil {
		c.Fatal(err)
	}
	n, err := c.Node(node)
	if err != nil {
		c.Fatal(err)
	}
	client, err := cluster.Client()
	if err != nil {
		c.Fatal(err)
	}
	client.Addrs = []string{n.Agent}
	enough := mysqltest.ByFlavor[int64](c, fillMB, fillMB+48) << 20
	c.eventually(30*time.Second, "the size of the data is known", func() (bool, string) {
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		var self api.Self
		_, err := client.Get(ctx, api.PathSelf, &self)
		return err == nil && self.Report != nil && self.Report.DataSize > enough, fmt.Sprint(self.Report, err)
	})
}

// added adds a host and starts its agent.
func (c copies) added() sandbox.Node {
	c.Helper()
	n, err := c.Add(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	dsn, err := c.DSN(n.Name)
	if err != nil {
		c.Fatal(err)
	}
	c.Servers = append(c.Servers, load.Server{Name: n.Name, DSN: dsn})
	return n
}

// joined waits until new hosts acknowledge, or have their data if the two ackers that MariaDB can have exist already.
func (c copies) joined(before api.Status, nodes ...sandbox.Node) {
	c.Helper()
	began := time.Now()
	for _, n := range nodes {
		c.eventually(10*time.Minute, n.Name+" acknowledges", func() (bool, string) {
			for _, s := range c.status().Nodes {
				if s.Name == n.Name && mysqltest.OnMariaDB(c) {
					return c.rebuild(n.Name).Done, fmt.Sprintf("%+v", s)
				}
				if s.Name == n.Name {
					return s.Acker && s.Attached, fmt.Sprintf("%+v", s)
				}
			}
			return false, "it is no member"
		})
		took := time.Since(began)
		end := c.rebuild(n.Name)
		if !end.OK || end.Donor == before.Primary {
			c.Errorf("%s was not filled, or not from a replica: %+v", n.Name, end)
		}
		size := int64(0)
		_ = filepath.WalkDir(filepath.Join(c.NodeDir(n.Name), "data"), func(_ string, d os.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(d.Name(), ".ibd") {
				if info, err := d.Info(); err == nil {
					size += info.Size()
				}
			}
			return nil
		})
		c.Logf("%s: filled from %s in %.1f s, acknowledges %.1f s after its agent was started; %d MB", n.Name, end.Donor, float64(end.TookMS)/1000, took.Seconds(), size>>20)
	}
	for _, n := range nodes {
		c.awaitClean(n.Name)
	}
}
