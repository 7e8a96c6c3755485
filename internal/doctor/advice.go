// This file advises acknowledgements by the agents when fsync is slow.

package doctor

import (
	"fmt"
	"time"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Advise recommends cluster settings for a host on which an fsync takes syncTime.
// A syncTime of 0 means that fsync has not been measured yet.
func Advise(s *raftfsm.State, syncTime time.Duration) []api.Finding {
	byMysqld := s.Policy.AcksBy != raftfsm.AcksByAgent && s.Policy.AcksBy != raftfsm.AcksByAuto
	if !byMysqld || s.Flavor.NoAgentAcks || len(s.Members) < 2 || s.Policy.Acks == 0 || syncTime < mysqlctl.SlowSync {
		return nil
	}
	text := fmt.Sprintf("an fsync takes %s on this host: commits would be faster if the agents, instead of mysqld, sent the semisynchronous acknowledgements", syncTime.Round(10*time.Microsecond))
	return []api.Finding{{Code: coded.CodeSlowSync, Text: text, Do: codes.Do(coded.CodeSlowSync, "")}}
}
