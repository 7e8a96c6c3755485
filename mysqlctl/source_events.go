// This file enables scheduled events after a promotion or a cutover.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
)

// Scheduled events run on the primary only. MySQL gives every replicated event the status
// REPLICA_SIDE_DISABLED, whether it is enabled or disabled on the source, and leaves it so
// after a promotion.
//
// ha enables an event only if it has evidence that the event, with the same LAST_ALTERED, was enabled on the
// previous primary. The evidence is, in this order:
//
//  1. the state that was read from the external source during a cutover (ExpectEvents),
//  2. the state that the previous primary recorded in the ha schema (RecordEvents),
//  3. the CREATE EVENT or ALTER EVENT statement in the binary log.
//
// Without evidence the event stays disabled, and is reported to the caller.

// replicaSideStatuses are the statuses of a replicated event, as an SQL list.
const replicaSideStatuses = "('REPLICA_SIDE_DISABLED', 'SLAVESIDE_DISABLED')"

// EventState records whether a scheduled event should run on the primary.
type EventState struct {
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Enabled bool   `json:"enabled"`
	// Unknown means that ha could not determine whether the event was enabled. Enabled is false then.
	Unknown bool `json:"-"`
	// Active means that the scheduled event currently has the status ENABLED on the server that was queried.
	Active bool `json:"-"`
	// Altered is the event's LAST_ALTERED on the server that was queried, in Unix seconds.
	Altered int64 `json:"altered"`
}

func (e EventState) String() string { return e.Schema + "." + e.Name }

func (e EventState) key() eventName { return eventName{e.Schema, e.Name} }

type eventName struct{ db, name string }

func (n eventName) quoted() string { return flavor.QuoteName(n.db) + "." + flavor.QuoteName(n.name) }

type scheduledEvent struct {
	eventName
	definer string // user@host
	status  string
	// ALTER EVENT replaces an event's character set and collation with those of the session, so they are saved here.
	charset, collation string
	// done is set for a one-time event that is past its time, but still exists because of ON COMPLETION PRESERVE.
	done             bool
	created, altered int64
	// settled means that LAST_ALTERED is over a second old. That column has a resolution of one second, so
	// only then is any further change certain to give it a new value.
	settled bool
}

func (e scheduledEvent) replicaSide() bool {
	return strings.Contains(replicaSideStatuses, "'"+e.status+"'")
}

// state returns the EventState that follows from the event's STATUS column alone.
func (e scheduledEvent) state() EventState {
	on := e.status == "ENABLED"
	return EventState{Schema: e.db, Name: e.name, Enabled: on, Active: on, Unknown: e.replicaSide(), Altered: e.altered}
}

// eventHost is a server whose scheduled events can be read and changed: the local mysqld or an external server.
type eventHost interface {
	textRows(ctx context.Context, query string) ([][]string, error)
	// commitAs runs a statement that is encoded in the given character set.
	commitAs(ctx context.Context, charset, collation, statement string) error
}

// listEvents returns the events that match an SQL condition.
func listEvents(ctx context.Context, h eventHost, condition string) ([]scheduledEvent, error) {
	rows, err := h.textRows(ctx, `SELECT EVENT_SCHEMA, EVENT_NAME, DEFINER, STATUS, CHARACTER_SET_CLIENT, COLLATION_CONNECTION,
 EVENT_TYPE = 'ONE TIME' AND ON_COMPLETION = 'PRESERVE' AND CONVERT_TZ(EXECUTE_AT, TIME_ZONE, @@session.time_zone) <= NOW() IS TRUE,
 UNIX_TIMESTAMP(CREATED), UNIX_TIMESTAMP(LAST_ALTERED), LAST_ALTERED < NOW() - INTERVAL 1 SECOND
 FROM information_schema.EVENTS WHERE `+condition+" ORDER BY EVENT_SCHEMA, EVENT_NAME")
	var events []scheduledEvent
	for _, v := range rows {
		e := scheduledEvent{
			eventName: eventName{v[0], v[1]},
			definer:   v[2],
			status:    v[3],
			charset:   v[4],
			collation: v[5],
			done:      v[6] == "1",
			settled:   v[9] == "1",
		}
		e.created, _ = strconv.ParseInt(v[7], 10, 64)
		e.altered, _ = strconv.ParseInt(v[8], 10, 64)
		events = append(events, e)
	}
	return events, err
}

// setEvent enables or disables an event.
func setEvent(ctx context.Context, h eventHost, e scheduledEvent, enable bool) error {
	if enable {
		return alterEvent(ctx, h, e, "ENABLE")
	}
	return alterEvent(ctx, h, e, "DISABLE")
}

// alterEvent changes an event's status and keeps its definer and character set. It does
// nothing if the event has changed since it was listed.
func alterEvent(ctx context.Context, h eventHost, e scheduledEvent, status string) error {
	now, err := listEvents(ctx, h, "EVENT_SCHEMA = "+flavor.Quote(e.db)+" AND EVENT_NAME = "+flavor.Quote(e.name))
	unchanged := func(n scheduledEvent) bool {
		return n.eventName == e.eventName && n.status == e.status && n.altered == e.altered
	}
	if err != nil || !slices.ContainsFunc(now, unchanged) {
		return err
	}
	statement := "ALTER DEFINER = " + flavor.Definer(e.definer) + " EVENT " + e.quoted() + " " + status
	if !strings.HasPrefix(e.charset, "utf8") && strings.ContainsFunc(statement, func(r rune) bool { return r > 127 }) {
		encoded, err := h.textRows(ctx, "SELECT CAST(CONVERT("+flavor.Quote(statement)+" USING "+e.charset+") AS BINARY)")
		if err != nil {
			return err
		}
		statement = encoded[0][0]
	}
	if err := h.commitAs(ctx, e.charset, e.collation, statement); err != nil && !flavor.Is(err, flavor.NoSuchEvent) {
		return fmt.Errorf("event %s.%s: %w", e.db, e.name, readOnly(err))
	}
	return nil
}

// DisabledEvents counts the scheduled events that are disabled only because they were replicated. It
// returns 0 once EnableEvents has run on a new primary.
func (s *Events) DisabledEvents(ctx context.Context) (n int, err error) {
	err = s.conn.readOne(ctx, []any{&n}, "SELECT COUNT(*) FROM information_schema.EVENTS WHERE STATUS IN "+replicaSideStatuses)
	if fsutil.MayExist(s.expectedEventsPath()) {
		n = max(n, 1)
	}
	return n, err
}

// EventStates returns the state that each event would have if this server were the primary.
func (s *Events) EventStates(ctx context.Context) ([]EventState, error) {
	_, states, err := s.resolveEvents(ctx, nil)
	return states, err
}

// resolveEvents lists the scheduled events and decides whether each should be enabled on the primary.
func (s *Events) resolveEvents(ctx context.Context, expected map[eventName]EventState) ([]scheduledEvent, []EventState, error) {
	events, err := listEvents(ctx, s.conn, "TRUE")
	if err != nil || len(events) == 0 {
		return nil, nil, err
	}
	records, err := s.readEventRecords(ctx)
	if err != nil {
		return nil, nil, err
	}
	states := make([]EventState, len(events))
	var open []scheduledEvent
	for i, e := range events {
		st := e.state()
		if x, ok := expected[e.eventName]; ok && x.Altered == e.altered {
			st.Enabled, st.Unknown = x.Enabled, false
		} else if st.Unknown && e.done { // a one-time event that is past its time stays disabled; MySQL does not log that it has run
			st.Unknown = false
		} else if enabled, known := records.stateOf(e); st.Unknown && known {
			st.Enabled, st.Unknown = enabled, false
		} else if st.Unknown {
			open = append(open, e)
		}
		states[i] = st
	}
	logged, err := s.loggedEventStates(ctx, open)
	if err != nil {
		return nil, nil, err
	}
	for i, e := range events {
		if enabled, known := logged[e.eventName]; known {
			states[i].Enabled, states[i].Unknown = enabled, false
		} else if states[i].Unknown && (records.legacy || records.off[e.eventName]) {
			states[i].Enabled, states[i].Unknown = !records.off[e.eventName], false
		}
	}
	return events, states, nil
}

// EnableEvents calls RestoreEvents and returns only its error. Events whose state is unknown are logged.
func (s *Events) EnableEvents(ctx context.Context) error {
	_, err := s.RestoreEvents(ctx)
	return err
}

// RestoreEvents gives each replicated event, on the writable primary, the state that it had on
// the previous primary. It returns the events that stay disabled because that state is unknown.
// Each change is a commit that waits for acknowledgements. One event that cannot be changed does
// not hold up the others. The error is ErrReadOnly if the server cannot write.
func (s *Events) RestoreEvents(ctx context.Context) (unknown []EventState, err error) {
	expected, err := s.expectedEvents()
	if err != nil {
		return nil, fmt.Errorf("restore events: %w", err)
	}
	events, states, err := s.resolveEvents(ctx, expected)
	if err != nil {
		return nil, fmt.Errorf("restore events: %w", err)
	}
	var failed []error
	for i, e := range events {
		// Run ALTER EVENT for a state saved at cutover even if nothing changes here, so that the replicas get that state too.
		if x, ok := expected[e.eventName]; !e.replicaSide() && (!ok || x.Altered != e.altered) {
			continue
		}
		switch err := setEvent(ctx, s.conn, e, states[i].Enabled); {
		case errors.Is(err, ErrReadOnly), err != nil && ctx.Err() != nil:
			return unknown, fmt.Errorf("restore events: %w", err)
		case err != nil:
			failed = append(failed, err)
		case states[i].Unknown:
			s.log.Warn("a scheduled event stays disabled because its state on the previous primary is unknown", "event", states[i].String())
			unknown = append(unknown, states[i])
		}
	}
	if len(failed) > 0 {
		return unknown, errors.Join(failed...)
	}
	return unknown, s.ExpectEvents(ctx, nil)
}

func (s *Events) expectedEventsPath() string {
	return filepath.Join(s.cfg.DataDir, statefile.Events.Name)
}

// ExpectEvents stores the states that events have on the external source, for RestoreEvents.
// The source must be read-only, and this server must have applied all its transactions. A
// stored state is invalid once the event is altered.
func (s *Events) ExpectEvents(ctx context.Context, source []EventState) error {
	if len(source) == 0 {
		return removeIfExists(s.expectedEventsPath())
	}
	events, err := listEvents(ctx, s.conn, "TRUE")
	if err != nil {
		return err
	}
	states := eventsByName(source)
	expected := []EventState{}
	for _, e := range events {
		if x, ok := states[e.eventName]; ok {
			x.Altered = e.altered
			expected = append(expected, x)
		}
	}
	return statefile.Events.At(s.expectedEventsPath()).WriteJSON(expected)
}

func (s *Events) expectedEvents() (map[eventName]EventState, error) {
	states, _, err := statefile.ReadJSON[[]EventState](statefile.Events.At(s.expectedEventsPath()))
	if errors.Is(err, statefile.ErrDamaged) {
		s.log.Warn("ignoring the saved states of scheduled events, because the file is damaged", "path", s.expectedEventsPath(), "err", err)
		return nil, nil
	}
	return eventsByName(states), err
}

func eventsByName(states []EventState) map[eventName]EventState {
	all := make(map[eventName]EventState, len(states))
	for _, e := range states {
		all[e.key()] = e
	}
	return all
}
