// This file tells from a statement's text what it changes, which statements conflict, and which must not be killed.

package flavor

import (
	"slices"
	"strings"
)

// Effect is a bit set of the ways in which a statement changes the server.
type Effect uint8

// The effects of statements.
const (
	OpensWrites Effect = 1 << iota
	ClosesWrites
	StartsReceiver
	// StartsThread marks statements that start a replication thread. They must not be killed, because mysqld
	// can deadlock if another session is listing its threads at that moment.
	StartsThread
	ChangesChannel
	ChangesSource
	ChangesAccount
	SetsPosition
)

var effectsByText = []struct {
	text   []string
	effect Effect
}{
	{[]string{"super_read_only = OFF", "GLOBAL read_only = OFF"}, OpensWrites},
	{[]string{"super_read_only = ON", "GLOBAL read_only = ON"}, ClosesWrites},
	{[]string{"START REPLICA IO_THREAD", "START SLAVE IO_THREAD"}, StartsReceiver},
	{[]string{"START REPLICA", "START SLAVE"}, StartsThread | ChangesChannel},
	{[]string{"STOP REPLICA", "STOP SLAVE", "RESET REPLICA", "RESET SLAVE", "CHANGE REPLICATION", "CHANGE MASTER",
		"GLOBAL rpl_semi_sync_replica_", "GLOBAL rpl_semi_sync_slave_", "GLOBAL sync_relay_log", "GLOBAL gtid_slave_pos"}, ChangesChannel},
	{[]string{"GLOBAL rpl_semi_sync_source_", "GLOBAL rpl_semi_sync_master_"}, ChangesSource},
	{[]string{"ALTER USER"}, ChangesAccount},
	{[]string{"GLOBAL gtid_slave_pos"}, SetsPosition},
}

// EffectOf returns how a statement changes the server. It looks only at the SQL text, because nothing else
// is known about statements that are still running from before the agent restarted.
func EffectOf(query string) (e Effect) {
	for _, row := range effectsByText {
		if slices.ContainsFunc(row.text, func(text string) bool { return strings.Contains(query, text) }) {
			e |= row.effect
		}
	}
	return e
}

// UndoneBy returns the effects that conflict with e. For example, ClosesWrites conflicts with OpensWrites.
func (e Effect) UndoneBy() Effect {
	by := e &^ (OpensWrites | ClosesWrites)
	if e&OpensWrites != 0 {
		by |= ClosesWrites
	}
	if e&ClosesWrites != 0 {
		by |= OpensWrites
	}
	return by
}
