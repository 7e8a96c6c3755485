package mysqlctl

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"ha/mysqlctl/flavor"
)

// The primary records whether its scheduled events are enabled in two replicated tables. ha.event_state
// has each event's state and LAST_ALTERED. ha.event_off lists the disabled events, and is the only table
// that agents of earlier releases use.
const (
	createEventState = "CREATE TABLE IF NOT EXISTS ha.event_state (db VARCHAR(64) NOT NULL, name VARCHAR(64) NOT NULL, " +
		"enabled BOOL NOT NULL, altered BIGINT NOT NULL, settled BOOL NOT NULL, PRIMARY KEY (db, " +
		"name)) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin"
	createEventOff = "CREATE TABLE IF NOT EXISTS ha.event_off (db VARCHAR(64) NOT NULL, name VARCHAR(64) NOT NULL, PRIMARY KEY (db, " +
		"name)) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin"
)

type eventRecord struct {
	enabled bool
	altered int64
	settled bool // see scheduledEvent
}

// eventRecords is the content of the tables ha.event_state and ha.event_off.
type eventRecords struct {
	states           map[eventName]eventRecord
	off              map[eventName]bool
	hasState, hasOff bool // whether ha.event_state and ha.event_off exist
	// legacy means that the previous primary's agent is of an earlier release. For such an
	// agent, an event that is missing from ha.event_off is enabled.
	legacy bool
}

// stateOf returns the recorded state of a scheduled event, which is known if LAST_ALTERED matches. If the old
// primary changed the event with sql_log_bin=0, the record is newer, and is trusted only if it says disabled.
func (n eventRecords) stateOf(e scheduledEvent) (enabled, known bool) {
	record, ok := n.states[e.eventName]
	if record.enabled {
		return !n.off[e.eventName], record.altered == e.altered
	}
	// A record made within a second of LAST_ALTERED is unreliable: the event may have been enabled again in that second.
	return false, ok && (record.altered > e.altered || record.altered == e.altered && record.settled)
}

func (s *Events) readEventRecords(ctx context.Context) (eventRecords, error) {
	n := eventRecords{states: make(map[eventName]eventRecord), off: make(map[eventName]bool)}
	tables, err := s.conn.textRows(ctx,
		"SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha' AND TABLE_NAME IN ('barrier', 'event_off', 'event_state')")
	if err != nil {
		return n, err
	}
	has := func(table string) bool {
		return slices.ContainsFunc(tables, func(v []string) bool { return v[0] == table })
	}
	n.hasState, n.hasOff = has("event_state"), has("event_off")
	n.legacy = has("barrier") && !n.hasState
	if n.hasOff {
		rows, err := s.conn.textRows(ctx, "SELECT db, name FROM ha.event_off")
		if err != nil {
			return n, err
		}
		for _, v := range rows {
			n.off[eventName{v[0], v[1]}] = true
		}
	}
	if n.hasState {
		rows, err := s.conn.textRows(ctx, "SELECT db, name, enabled, altered, settled FROM ha.event_state")
		if err != nil {
			return n, err
		}
		for _, v := range rows {
			altered, _ := strconv.ParseInt(v[3], 10, 64)
			n.states[eventName{v[0], v[1]}] = eventRecord{v[2] == "1", altered, v[4] == "1"}
		}
	}
	return n, nil
}

// RecordEvents records the state of each event on the writable primary, for the next primary. It
// writes nothing if the recorded states are up to date. Its commits wait for acknowledgements.
func (s *Events) RecordEvents(ctx context.Context) error {
	records, err := s.readEventRecords(ctx)
	if err != nil {
		return fmt.Errorf("record the states of scheduled events: %w", err)
	}
	events, err := listEvents(ctx, s.conn, "TRUE")
	if err != nil {
		return fmt.Errorf("record the states of scheduled events: %w", err)
	}
	for _, e := range events {
		// MySQL disables a one-time event after it has run, but does not log that, so log it here. A replica that was
		// cloned from this server earlier still has the event enabled, and would run it again when promoted.
		if e.done && e.status == "DISABLED" && !records.off[e.eventName] {
			if err := setEvent(ctx, s.conn, e, false); err != nil {
				s.log.Warn("a one-time scheduled event has run, but could not be disabled on the replicas", "err", err)
			}
		}
	}
	for _, statement := range records.update(events) {
		if err := s.conn.commit(ctx, statement); err != nil {
			return fmt.Errorf("record the states of scheduled events: %w", readOnly(err))
		}
	}
	return nil
}

// update returns the statements that bring ha.event_state and ha.event_off up to date. It leaves the rows
// of replicated events unchanged until RestoreEvents has handled those events.
func (n eventRecords) update(events []scheduledEvent) (statements []string) {
	values := func(e eventName) string { return flavor.Quote(e.db) + ", " + flavor.Quote(e.name) }
	where := func(e eventName) string {
		return " WHERE db = " + flavor.Quote(e.db) + " AND name = " + flavor.Quote(e.name)
	}
	// Earlier releases record only disabled events. After an upgrade, delay creating ha.event_state until every
	// event can be recorded in it, because once that table exists, an unrecorded event no longer counts as enabled.
	waiting := n.legacy && slices.ContainsFunc(events, func(e scheduledEvent) bool { return e.replicaSide() || !e.settled })
	present := make(map[eventName]bool)
	for _, e := range events {
		present[e.eventName] = true
		if e.replicaSide() {
			continue
		}
		now := eventRecord{e.state().Enabled, e.altered, e.settled}
		switch off := n.off[e.eventName]; {
		case now.enabled && off:
			statements = append(statements, "DELETE FROM ha.event_off"+where(e.eventName))
		case !now.enabled && !off:
			if !n.hasOff {
				statements, n.hasOff = append(statements, createEventOff), true
			}
			statements = append(statements, "INSERT IGNORE INTO ha.event_off VALUES ("+values(e.eventName)+")")
		}
		if waiting || now.enabled && !e.settled || n.states[e.eventName] == now {
			continue
		}
		if !n.hasState {
			statements, n.hasState = append(statements, createEventState), true
		}
		statements = append(statements,
			fmt.Sprintf("REPLACE INTO ha.event_state VALUES (%s, %t, %d, %t)", values(e.eventName), now.enabled, now.altered, now.settled))
	}
	for e := range n.off {
		if !present[e] {
			statements = append(statements, "DELETE FROM ha.event_off"+where(e))
		}
	}
	for e := range n.states {
		if !present[e] {
			statements = append(statements, "DELETE FROM ha.event_state"+where(e))
		}
	}
	return statements
}
