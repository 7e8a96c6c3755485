package doctor

import (
	"fmt"
	"time"

	"ha/api"
	"ha/coded"
	"ha/coded/codes"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Advise recommends cluster settings for a host on which an fsync takes syncTime.
// A syncTime of 0 means that fsync has not been measured yet.
func Advise(s *raftfsm.State, syncTime time.Duration) []api.Finding {
	byMysqld := s.Policy.AcksBy != raftfsm.AcksByAgent && s.Policy.AcksBy != raftfsm.AcksByAuto
	if !byMysqld || len(s.Members) < 2 || s.Policy.Acks == 0 || syncTime < mysqlctl.SlowSync {
		return nil
	}
	text := fmt.Sprintf("a sync takes %s on this host: commits are faster if the agents acknowledge them", syncTime.Round(10*time.Microsecond))
	return []api.Finding{{Code: coded.CodeSlowSync, Text: text, Do: codes.Do(coded.CodeSlowSync, "")}}
}
