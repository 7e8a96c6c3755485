// This file finds which replica a binlog dump thread serves, and whether that replica acknowledges.

package mariadb

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	dumpCommand = "Binlog Dump"
	isDump      = "COMMAND = '" + dumpCommand + "'"
	selectDumps = "SELECT 'dump' AS kind, ID AS id, USER AS \"user\", HOST AS host, STATE AS state FROM information_schema.PROCESSLIST WHERE " + isDump
)

// dumpThread is a thread that sends the binary log to a replica.
type dumpThread struct {
	id uint64
	flavor.DumpThread
}

// dumpThreads finds out which replica each binlog dump thread serves, and whether that replica acknowledges.
// Neither changes during a thread's life, so the answers are kept.
//
// No table of MariaDB has both a thread's ID and its replica's server_id. But SHOW SLAVE HOSTS and the process
// list walk the same list of threads, so their rows match in order.
type dumpThreads struct {
	mu    sync.Mutex
	known map[uint64]dumpThread
}

// identifyAttempts is how often describe tries again when replicas connect or leave while it reads.
const identifyAttempts = 3

// describe returns the dump threads in rows of the process list. clients is Rpl_semi_sync_master_clients. A thread
// that cannot be identified has no UUID and counts as semi-sync, so that no acknowledgement goes unnoticed.
func (d *dumpThreads) describe(ctx context.Context, q flavor.Querier, rows []flavor.Row, clients int) ([]dumpThread, error) {
	d.mu.Lock()
	known := d.known
	d.mu.Unlock()
	threads, complete := lookUp(known, rows)
	if complete && countSemiSync(threads) >= clients {
		return threads, nil
	}
	if complete { // more replicas acknowledge than are known to
		known = nil
	}
	for range identifyAttempts {
		found, settled, err := identify(ctx, q, known)
		if err != nil {
			return nil, err
		}
		if found != nil {
			threads = found
			d.keep(settled)
			break
		}
	}
	return threads, nil
}

func (d *dumpThreads) keep(threads []dumpThread) {
	known := make(map[uint64]dumpThread, len(threads))
	for _, t := range threads {
		known[t.id] = t
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.known = known
}

// lookUp returns the threads in rows. complete is false if any of them is not known.
func lookUp(known map[uint64]dumpThread, rows []flavor.Row) (threads []dumpThread, complete bool) {
	threads, complete = []dumpThread{}, true
	for _, r := range rows {
		id := uint64(flavor.Number(r["id"]))
		t, ok := known[id]
		if !ok {
			t, complete = dumpThread{id, flavor.DumpThread{User: r["user"], Host: hostOf(r["host"]), SemiSync: true}}, false
		}
		threads = append(threads, t)
	}
	return threads, complete
}

// hostOf removes the port from a host in the process list.
func hostOf(address string) string {
	host, _, _ := strings.CutLast(address, ":")
	return host
}

func countSemiSync(threads []dumpThread) (n int) {
	for _, t := range threads {
		if t.SemiSync {
			n++
		}
	}
	return n
}

// identify lists and identifies the dump threads. settled are those whose description is certain. threads is nil
// if the list changed while it was read.
func identify(ctx context.Context, q flavor.Querier, known map[uint64]dumpThread) (threads, settled []dumpThread, err error) {
	sets, err := readSets(ctx, q, selectDumps+"; SHOW SLAVE HOSTS; "+showStatus+`;
SELECT 'session' AS kind, t.PROCESSLIST_ID AS id, MAX(u.VARIABLE_NAME = 'rpl_semi_sync_slave' AND u.VARIABLE_VALUE <> '0') AS acks
 FROM performance_schema.threads t LEFT JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID
 WHERE t.PROCESSLIST_COMMAND = '`+dumpCommand+`' GROUP BY t.PROCESSLIST_ID;
SELECT 'again' AS kind, ID AS id FROM information_schema.PROCESSLIST WHERE `+isDump)
	rows, hosts := sets["dump"], sets["replica"]
	if err != nil || !slices.EqualFunc(rows, sets["again"], func(a, b flavor.Row) bool { return a["id"] == b["id"] }) {
		return nil, nil, err
	}
	threads, _ = lookUp(known, rows)
	registered, err := registeredThreads(ctx, q, threads, len(hosts))
	if err != nil || len(registered) != len(hosts) {
		return nil, nil, err
	}
	agents := make(map[uint64]bool)
	for i := range threads {
		t := &threads[i]
		if at := slices.Index(registered, t.id); at >= 0 {
			t.ReplicaUUID = gtid.ServerIDUUID(uint32(flavor.Number(hosts[at]["Server_id"])))
			if uuid, acks := agentOf(hosts[at]); uuid != "" {
				t.ReplicaUUID, agents[t.id] = uuid, acks
			}
		}
	}
	acks := acknowledging(sets, known, agents)
	for i := range threads {
		t := &threads[i]
		if on, sure := acks[t.id]; sure {
			t.SemiSync = on
			settled = append(settled, *t)
		}
	}
	return threads, settled, nil
}

// agentOf returns the UUID for which the agent in a row of SHOW SLAVE HOSTS receives, or "" if the row is no agent.
func agentOf(host flavor.Row) (uuid string, acks bool) {
	for _, suffix := range []string{flavor.AckingAgentSuffix, flavor.ReadingAgentSuffix} {
		if uuid, ok := strings.CutSuffix(host["Host"], suffix); ok {
			return uuid, suffix == flavor.AckingAgentSuffix
		}
	}
	return "", false
}

// registeredThreads returns, in order, the dump threads that SHOW SLAVE HOSTS lists. Replicas register
// themselves, but some programs that read the binary log do not.
func registeredThreads(ctx context.Context, q flavor.Querier, threads []dumpThread, hosts int) ([]uint64, error) {
	var all, members []uint64
	for _, t := range threads {
		all = append(all, t.id)
		if strings.HasPrefix(t.User, flavor.ReplicationUserPrefix) {
			members = append(members, t.id)
		}
	}
	switch hosts {
	case len(all):
		return all, nil
	case len(members):
		return members, nil
	}
	registered, err := q.IDs(ctx, `SELECT t.PROCESSLIST_ID FROM performance_schema.status_by_thread s JOIN performance_schema.threads t USING (THREAD_ID)
 WHERE s.VARIABLE_NAME = 'Slave_connections' AND s.VARIABLE_VALUE > 0`)
	return slices.DeleteFunc(all, func(id uint64) bool { return !slices.Contains(registered, id) }), err
}

// acknowledging reports for each dump thread whether its replica acknowledges. It omits a thread if that is not
// certain. A server that was started without performance_schema shows only how many replicas acknowledge,
// which is enough if the new threads are all of one kind, apart from agents, which say what they do.
func acknowledging(sets map[string][]flavor.Row, known map[uint64]dumpThread, agents map[uint64]bool) map[uint64]bool {
	acks := make(map[uint64]bool)
	maps.Copy(acks, agents)
	for _, s := range sets["session"] {
		acks[uint64(flavor.Number(s["id"]))] = flavor.IsOn(s["acks"])
	}
	clients := sourceStatus(flavor.Globals(sets, nil)).Clients
	rest := make(map[uint64]bool)
	started := true // the server counts a replica only when it begins to send
	for _, r := range sets["dump"] {
		id := uint64(flavor.Number(r["id"]))
		if t, ok := known[id]; ok {
			acks[id] = t.SemiSync
		} else {
			started = started && strings.Contains(r["state"], "has sent all binlog")
		}
		switch on, sure := acks[id]; {
		case !sure:
			rest[id] = true
		case on:
			clients--
		}
	}
	switch {
	case clients == len(rest):
		maps.Copy(acks, rest)
	case clients == 0 && started:
		for id := range rest {
			acks[id] = false
		}
	}
	return acks
}
