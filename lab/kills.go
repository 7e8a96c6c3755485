package lab

import (
	"fmt"

	"ha/lab/stage"
)

// checkKills checks that no agent has killed mysqld without a listed reason.
func (l *Lab) checkKills() error {
	var logs []string
	for _, h := range l.Hosts {
		logs = append(logs, h.AgentLog())
	}
	if err := stage.CheckKills(logs); err != nil {
		return fmt.Errorf("(kills) %w", err)
	}
	return nil
}
