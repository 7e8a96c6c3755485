// This file advises acknowledgements by the agents when fsync is slow.

package doctor

import (
	"fmt"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Advise recommends cluster settings for a host on which an fsync takes syncTime.
// A syncTime of 0 means that fsync has not been measured yet. remedy is the result of status.FasterAcks.
func Advise(s *raftfsm.State, syncTime time.Duration, remedy string) []api.Finding {
	if remedy == "" || len(s.Members) < 2 || s.Policy.Acks == 0 || syncTime < mysqlctl.SlowSync {
		return nil
	}
	text := fmt.Sprintf("an fsync takes %s on this host, and mysqld needs several to acknowledge a commit", syncTime.Round(10*time.Microsecond))
	return []api.Finding{{Code: coded.CodeSlowSync, Text: text, Do: remedy}}
}
