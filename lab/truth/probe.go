package truth

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
	"ha/lab/load"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// queryTimeout limits all queries of one poll of a server.
const queryTimeout = time.Second

// host is what was observed of one node.
type host struct {
	// agentGone and mysqldGone are true if a process that once ran has ended or is stopped.
	agentGone, mysqldGone bool
	server                *server // nil if it did not answer
}

// server is the state that a mysqld reports.
type server struct {
	uuid            string
	readOnly        bool
	executed        gtid.Set
	semiSync        bool
	semiSyncClients int
	replicates      bool
	sourceUUID      string
	filters         bool
}

type process struct{ node, kind string }

// prober observes hosts.
type prober struct {
	cluster Cluster
	pids    map[process][]int // as last found: searching all processes is expensive
}

// poll observes all nodes. The primary comes last, so that it has whatever a replica got from it.
func (p *prober) poll(ctx context.Context, st api.Status) map[string]host {
	hosts := map[string]host{}
	for _, primary := range []bool{false, true} {
		for _, n := range st.Nodes {
			if primary != (n.Name == st.Primary) {
				continue
			}
			h := host{agentGone: p.gone(process{n.Name, "agent"})}
			if n.MySQL != "" {
				h.mysqldGone = p.gone(process{n.Name, "mysqld"})
			}
			if n.MySQL != "" && !h.mysqldGone && n.Maintenance == "" {
				h.server, _ = p.query(ctx, n.Name) // no answer is no evidence
			}
			hosts[n.Name] = h
		}
	}
	return hosts
}

// gone reports whether a process that was once found neither runs nor has a successor that runs.
func (p *prober) gone(of process) bool {
	if slices.ContainsFunc(p.pids[of], runs) {
		return false
	}
	if found := p.cluster.PIDs(of.node, of.kind); len(found) > 0 {
		p.pids[of] = found
	}
	return len(p.pids[of]) > 0 && !slices.ContainsFunc(p.pids[of], runs)
}

// runs reports whether a process exists and is neither stopped nor a zombie.
func runs(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	state := bytes.LastIndexByte(stat, ')') + 2
	return err == nil && state < len(stat) && !strings.ContainsRune("TZX", rune(stat[state]))
}

func (p *prober) query(ctx context.Context, node string) (*server, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	db, err := p.cluster.Root(node)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	s := &server{}
	var version, executed string
	if err := db.QueryRowContext(ctx, "SELECT @@version").Scan(&version); err != nil {
		return nil, err
	}
	query := mysqltest.ForVersion(version, "SELECT @@global.server_uuid, @@global.read_only, @@global.gtid_executed")
	err = db.QueryRowContext(ctx, query).Scan(&s.uuid, &s.readOnly, &executed)
	if err != nil {
		return nil, err
	}
	s.executed, err = gtid.Parse(executed)
	if err != nil {
		return nil, err
	}
	if !s.readOnly {
		return s.withSemiSync(ctx, db)
	}
	return s.withChannels(ctx, db)
}

func (s *server) withSemiSync(ctx context.Context, db *sql.DB) (*server, error) {
	variables, err := load.Table(ctx, db, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%'")
	if err != nil {
		return nil, err
	}
	for _, v := range variables {
		switch strings.Replace(v["Variable_name"], "master", "source", 1) {
		case "Rpl_semi_sync_source_status":
			s.semiSync = v["Value"] == "ON"
		case "Rpl_semi_sync_source_clients":
			s.semiSyncClients, err = strconv.Atoi(v["Value"])
			if err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

func (s *server) withChannels(ctx context.Context, db *sql.DB) (*server, error) {
	channels, err := load.Table(ctx, db, "SHOW REPLICA STATUS")
	if err != nil {
		return nil, err
	}
	for _, c := range channels {
		if c["Replica_IO_Running"]+c["Slave_IO_Running"] != "Yes" || c["Replica_SQL_Running"]+c["Slave_SQL_Running"] != "Yes" {
			continue
		}
		s.replicates, s.sourceUUID = true, c["Source_UUID"]
		if id, err := strconv.ParseUint(c["Master_Server_Id"], 10, 32); err == nil { // MariaDB has no UUIDs
			s.sourceUUID = gtid.ServerIDUUID(uint32(id))
		}
		s.filters = c["Replicate_Do_DB"]+c["Replicate_Ignore_DB"]+c["Replicate_Do_Table"]+c["Replicate_Ignore_Table"]+
			c["Replicate_Wild_Do_Table"]+c["Replicate_Wild_Ignore_Table"]+c["Replicate_Do_Domain_Ids"]+c["Replicate_Ignore_Domain_Ids"] != ""
	}
	return s, nil
}
