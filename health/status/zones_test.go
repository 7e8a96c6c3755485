package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

func TestZoneOutlooks(t *testing.T) {
	onlyN3Acknowledges := func(in *Input) {
		in.State.Ackers, in.Reports["a1"].Report.Attached = in.State.Ackers[1:], []string{uuid3}
	}
	for _, tt := range []struct {
		name, zones string
		change      func(*Input)
		health      api.Health
		code        string
		want        []string // for each zone, the start of: survived, rows at risk, successors, advice
	}{
		{"no zones", "   ", func(*Input) {}, api.HealthOK, "", nil},
		{"no quorum", "abc", func(in *Input) { in.Quorum = false }, api.HealthNoQuorum, "", nil},
		{"three zones", "abc", func(*Input) {}, api.HealthOK, "", []string{"true false [n2 n3]", "true false []", "true false []"}},
		{"a preferred zone", "abc", func(in *Input) { in.State.Policy.PrimaryZones = "c" }, api.HealthOK, coded.CodePrimaryZone, []string{"true false [n3]", "true", "true"}},
		{"a zone is down", "abc", func(in *Input) { silence(in, "a3", time.Minute) }, api.HealthDegraded, "",
			[]string{"false false [] start the agent on n3", "false false [] start the agent on n3", "true"}},
		{"one zone", "aaa", func(*Input) {}, api.HealthOK, "", []string{"false true [] add a data host in another zone"}},
		{"two zones", "aab", onlyN3Acknowledges, api.HealthOK, "", []string{"false false [] add a witness in a third zone", "true"}},
		{"the other zone lacks a table", "aab", func(in *Input) {
			onlyN3Acknowledges(in)
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeTablespace, Text: "app/t.ibd is missing"}}
		}, api.HealthOK, coded.CodeTablespace, []string{"false true", "true"}},
		{"a local acker", "aab", func(*Input) {}, api.HealthDegraded, coded.CodeOneZone, []string{"false true [] see the issues", "true"}},
		{"the policy is off", "aab", func(in *Input) { in.State.Policy.SpreadZones = false }, api.HealthOK, "", []string{"false true [] " + "ha config set spread_zones=true", "true"}},
		{"a node without a zone", "a b", onlyN3Acknowledges, api.HealthOK, "", []string{"false false [] set zone in the configuration of n2", "false"}},
		{"a primary without a zone", " ab", func(*Input) {}, api.HealthDegraded, coded.CodeOneZone, []string{"false true [] set zone", "false true"}},
		{"only a witness in the other zone", "aab", func(in *Input) {
			onlyN3Acknowledges(in)
			in.State.Members[2].Witness, in.State.Members[2].KeepsLog = true, true
		}, api.HealthOK, "", []string{"false true [] add a data host in another zone", "true"}},
		{"strict with every replica required", "abc", func(in *Input) {
			in.State.Policy.Availability, in.State.Policy.Acks, in.State.K, in.Reports["a1"].Report.WaitFor = raftfsm.Strict, 2, 2, 2
		}, api.HealthOK, "", []string{"true", "false false [] add a data host outside zone b", "false"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := statusOf(func(in *Input) {
				for i, zone := range tt.zones {
					in.State.Members[i].Zone = strings.TrimSpace(string(zone))
				}
				tt.change(in)
			})
			if st.Health != tt.health || issueOf(st, tt.code).Code != tt.code || len(st.Verdict.Zones) != len(tt.want) {
				t.Fatalf("%s, %+v, %+v", st.Health, st.Issues, st.Verdict.Zones)
			}
			for i, z := range st.Verdict.Zones {
				if got := fmt.Sprintln(z.Survived, z.RowsAtRisk, z.Next, z.Do); !strings.HasPrefix(got, tt.want[i]) {
					t.Errorf("zone %s: %q, want %q", z.Zone, got, tt.want[i])
				}
			}
		})
	}
}
