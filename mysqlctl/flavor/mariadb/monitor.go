package mariadb

import (
	"context"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type monitor struct {
	release
	dumps *dumpThreads
}

// selectThreads lists the binlog dump threads and the waiting commits.
const selectThreads = "SELECT 'thread' AS kind, ID AS id, USER AS \"user\", HOST AS host, COMMAND AS command, STATE AS state, TIME_MS AS ms" +
	" FROM information_schema.PROCESSLIST WHERE " + isDump + " OR " + isWaiting

// Status avoids SHOW MASTER STATUS and SHOW BINARY LOGS, which can block while commits wait.
func (m monitor) Status(ctx context.Context, q flavor.Querier) (flavor.Status, error) {
	sets, err := readSets(ctx, q, strings.Join([]string{showChannels, selectThreads, showStatus, m.selectVariables(), selectPosition}, ";\n"))
	if err != nil {
		return flavor.Status{}, err
	}
	p, err := positionOf(sets)
	if err != nil {
		return flavor.Status{}, err
	}
	globals := flavor.Globals(sets, m.variables)
	readOnly := globals["read_only"] != "OFF"
	st := flavor.Status{
		ReadOnly: readOnly, SuperReadOnly: readOnly,
		Executed: p.executed(), Received: p.received, Partial: p.partial(),
		ReplicaAck:       p.receivers() > 0 && flavor.IsOn(globals["rpl_semi_sync_slave_status"]),
		ReplicaAckWanted: flavor.IsOn(globals["rpl_semi_sync_slave_enabled"]),
		Source:           sourceStatus(globals),
		Uptime:           time.Duration(flavor.Number(globals["uptime"])) * time.Second,
		Variables:        globals,
	}
	addChannel(&st, p)
	var dumps []flavor.Row
	for _, t := range sets["thread"] {
		if t["command"] == dumpCommand {
			dumps = append(dumps, t)
			continue
		}
		st.Waiting++
		st.WaitingFor = max(st.WaitingFor, milliseconds(t["ms"]))
	}
	described, err := m.dumps.describe(ctx, q, dumps, st.Source.Clients)
	for _, d := range described {
		st.DumpThreads = append(st.DumpThreads, d.DumpThread)
	}
	return st, err
}

func milliseconds(text string) time.Duration {
	return time.Duration(flavor.Number(text)) * time.Millisecond
}

// addChannel adds the state of the first channel, if there is one.
func addChannel(st *flavor.Status, p position) {
	if len(p.channels) == 0 {
		return
	}
	c := p.channels[0]
	r := flavor.ReplicaStatusOf(c)
	r.Channels = len(p.channels)
	r.ReordersDomains = p.reordersDomains()
	if r.IOState == "Preparing" {
		r.IOState = "Connecting"
	}
	if id := uint32(flavor.Number(c["Source_Server_Id"])); id != 0 {
		r.SourceUUID = gtid.ServerIDUUID(id)
	}
	// A stopped channel leaves GTID mode while its relay log is applied, and returns to it before it receives again.
	r.AutoPos = p.byGTID() || p.receivers() == 0
	st.Replica, st.IgnoresTables = r, c["Replicate_Ignore_Table"] != ""
	st.Skips = p.skips() && p.appliers() > 0
	st.Progress = flavor.Progress{
		Arrival:  flavor.Arrival{Heartbeats: c["Replica_received_heartbeats"], Age: -1},
		Position: c["Source_Log_File"] + " " + c["Read_Source_Log_Pos"],
		Writing:  isQueueing(c),
	}
	st.Progress.Event = st.Progress.Position // MariaDB does not show whether an event is arriving
}

// ioState returns Yes, No or Connecting. It does not count a receiver as connected before the source has accepted
// its position, which is when it learns the name of the source's log.
func ioState(channel flavor.Row) string {
	state := channel["Replica_IO_Running"]
	if state == "No" || state == "Yes" && channel["Source_Log_File"] != "" {
		return state
	}
	return "Connecting"
}

func isQueueing(channel flavor.Row) bool {
	return strings.HasPrefix(channel["Replica_IO_State"], "Queueing")
}

// Stalls counts a receiver as silent only if it waits for disk space, because MariaDB does not show when it last
// received an event.
func (monitor) Stalls(ctx context.Context, q flavor.Querier) (s flavor.Stalls, err error) {
	sets, err := q.Sets(ctx,
		selectThreads+"; SELECT 'receiver' AS kind FROM information_schema.PROCESSLIST WHERE COMMAND = 'Slave_IO' AND STATE = '"+diskState+"'")
	s.SilentReceivers = len(sets["receiver"])
	for _, t := range sets["thread"] {
		if t["command"] == dumpCommand {
			continue
		}
		s.Commits++
		s.Longest = max(s.Longest, milliseconds(t["ms"]))
		if t["state"] == ackState {
			s.AwaitingAck++
		}
	}
	return s, err
}

// DiskWasFull checks for a thread that waits for disk space, which it does for a minute at a time.
func (monitor) DiskWasFull(ctx context.Context, q flavor.Querier, _ time.Duration) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n}, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = ?", diskState)
	return n > 0, err
}
