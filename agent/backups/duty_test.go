package backups

import (
	"encoding/json"
	"testing"
	"time"

	"ha/api"
	"ha/config/settings"
	"ha/raftfsm"
)

// threeMembers is the coordinator of a healthy cluster whose primary is a.
type threeMembers struct {
	assigner
	s   raftfsm.State
	v   raftfsm.View
	now time.Time
}

func newThreeMembers(section string) *threeMembers {
	c := &threeMembers{now: time.Now(), s: raftfsm.State{Primary: "a", Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(),
		SharedRecords: []raftfsm.SharedRecord{{Key: api.BackupDutyRecord}, {Key: settings.Key(settings.Backup), Text: section}}}}
	for _, id := range []raftfsm.NodeID{"a", "b", "c"} {
		c.s.Members = append(c.s.Members, raftfsm.Member{ID: id, Name: string(id), ServerUUID: string(id)})
		r := &raftfsm.Report{Node: id, ServerUUID: string(id), Mysqld: raftfsm.MysqldRunning, Backups: &raftfsm.BackupReport{Able: true}}
		if id != "a" {
			r.Replica = &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true}
		}
		c.v.Nodes = append(c.v.Nodes, raftfsm.NodeView{ID: id, Report: r})
	}
	return c
}

func (c *threeMembers) after(d time.Duration) api.BackupDuty {
	c.now = c.now.Add(d)
	duty := c.next(&c.s, &c.v, c.now)
	text, _ := json.Marshal(duty)
	c.s.SharedRecords[0].Text = string(text)
	return duty
}

func TestDutyMovesToAFitMember(t *testing.T) {
	for name, change := range map[string]func(*threeMembers){
		"silent":          func(c *threeMembers) { c.v.Nodes[1].Age = time.Minute },
		"lagging":         func(c *threeMembers) { c.v.Nodes[1].Report.Replica.Lag = time.Hour },
		"without a store": func(c *threeMembers) { c.v.Nodes[1].Report.Backups.Able = false },
		"maintained":      func(c *threeMembers) { c.s.Members[1].Maintenance = "disks" },
		"without the key": func(c *threeMembers) { c.v.Nodes[2].Report.Backups.HasKey = true },
	} {
		c := newThreeMembers(`{"values":{"s3":"b/p"}}`)
		got := c.after(0).Worker + c.after(time.Hour).Worker
		change(c)
		if got += c.after(time.Second).Worker + c.after(moveAfter).Worker; got != "bbbc" {
			t.Errorf("%s: the workers are %s, want bbbc", name, got)
		}
	}
}

func TestClusterRemembersALostHostsBackups(t *testing.T) {
	c := newThreeMembers("")
	c.v.Nodes[2].Report.Backups.Schedules = []string{"/backup"}
	c.after(0)
	c.s.Members, c.v.Nodes = c.s.Members[:2], c.v.Nodes[:2]
	if d := c.after(time.Hour); d.Scheduled == nil || *d.Scheduled != (api.BackupHost{Node: "c", Place: "/backup"}) || d.Archived != nil {
		t.Errorf("%+v", d)
	}
}
