package restores

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

const (
	thirdRelease = "2eed7a99" // the first for MariaDB, and the last without cluster-wide backup settings
	lastRelease  = "cb30f977"
)

// bootstrapSaved is when an agent of an earlier release may be killed. If it dies within a second of its bootstrap, it
// refuses to start again.
const bootstrapSaved = 3 * time.Second

// release is an earlier release, and how it stores its backups. It always has directories.
type release struct {
	name, commit      string
	bucket, encrypted bool
}

// start returns a node of the release that has one backup and archives its logs, and a host for each of its stores.
func (r release) start(s *site) (c *cluster, readers []host) {
	s.Helper()
	c = s.bootstrap(mainPlace, stage.BuildRelease(s, r.commit))
	backups := s.newDir()
	settings, to := fmt.Sprintf("[archive]\ndir = %q\n", s.newDir()), fmt.Sprintf("[backup]\nto = %q\n", backups)
	readers = []host{s.newCluster(sparePlace).newHost(settings + to + fmt.Sprintf("identity_file = %q\n", s.keyFile))}
	if r.bucket {
		settings += to + s.bucketSettings() + "schedule = \"@every 24h\"\nverify = \"never\"\n"
		readers = append(readers, s.spare)
	}
	if r.encrypted {
		settings += fmt.Sprintf("recipients = [%q]\n", s.recipient)
	}
	text, err := os.ReadFile(c.first().config())
	s.must(err)
	s.writeFile(c.first().config(), string(text)+settings)
	time.Sleep(bootstrapSaved)
	c.restartAgent()
	if !r.bucket { // nor a schedule
		s.run(c.box.Binary, "backup", "--to", backups, "--config", c.first().config())
	}
	for _, h := range readers {
		c.awaitBackup(h, time.Time{})
	}
	return c, readers
}

func TestBackupsOfEarlierReleases(t *testing.T) {
	long(t)
	for _, r := range []release{
		{name: "first", commit: "d7daf90"},
		{name: "second", commit: "05f16fe", bucket: true},
		{name: "third", commit: thirdRelease, bucket: true},
		{name: "third_encrypted", commit: thirdRelease, bucket: true, encrypted: true},
		{name: "last", commit: lastRelease, bucket: true},
		{name: "last_encrypted", commit: lastRelease, bucket: true, encrypted: true},
	} {
		t.Run(r.name, func(t *testing.T) {
			if r.commit != thirdRelease && r.commit != lastRelease {
				mysqltest.SkipOnMariaDB(t, "this release does not support it")
			}
			s := newSite(t, "127.0.183")
			c, readers := r.start(s)
			c.write()
			middle := nextSecond()
			c.write()
			end := nextSecond()
			c.awaitListed(readers[0], end)
			if r.bucket {
				c.restartAgent() // the second release would upload its open log only after five minutes
				c.awaitListed(s.spare, end)
			}
			c.loseAll()
			for _, h := range readers {
				h.restores(c.rows, middle)
			}
			if r.bucket {
				s.restore(mainPlace, c.rows, end)
			}
		})
	}
}

// A node of the third release is upgraded, and its backup settings become the cluster's.
func TestUpgradeAndAdopt(t *testing.T) {
	long(t)
	s := newSite(t, "127.0.184")
	c, _ := release{commit: thirdRelease, bucket: true, encrypted: true}.start(s)
	before := c.moment()
	c.write()
	c.box.Binary = s.binary
	c.restartAgent()
	upgraded := c.moment()
	s.await("the new level", func() (bool, string) {
		events := c.first().ha("events", "-n", "30")
		return strings.Contains(events, fmt.Sprintf("level %d is in force", raftfsm.LevelCurrent)), events
	})
	c.write()
	c.first().ha("backup", "config", "--adopt")
	s.await("a worker", func() (bool, string) { return c.first().backupSettings().Worker != "", "there is none" })
	adopted := c.moment()
	c.reportsBackups()
	c.loseAll()
	s.spare.listsOneRange(before, adopted)
	for _, at := range []time.Time{before, upgraded, adopted} {
		s.spare.restores(c.rows, at)
	}
}
