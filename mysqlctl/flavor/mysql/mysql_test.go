package mysql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

func TestDialects(t *testing.T) {
	change := func(d dialect) string {
		return d.changeSource(assignment{"HOST", "'h'"}, assignment{"PORT", "1"}, assignment{"GET_PUBLIC_KEY", "1"}, assignment{"PASSWORD", ""}, assignment{"AUTO_POSITION", "1"})
	}
	for _, c := range []struct {
		version, start, change, show, binlog, enabled, count, wait, plugins, updates string
	}{
		{"5.7.44-log", "START SLAVE IO_THREAD", "CHANGE MASTER TO MASTER_HOST='h', MASTER_PORT=1, MASTER_AUTO_POSITION=1", "SHOW SLAVE STATUS",
			"SHOW MASTER STATUS", "rpl_semi_sync_master_enabled", "rpl_semi_sync_master_wait_for_slave_count", "rpl_semi_sync_master_wait_no_slave",
			"rpl_semi_sync_master=semisync_master.so;rpl_semi_sync_slave=semisync_slave.so", "--log-slave-updates=ON"},
		{"8.0.21", "START SLAVE IO_THREAD", "CHANGE MASTER TO MASTER_HOST='h', MASTER_PORT=1, GET_MASTER_PUBLIC_KEY=1, MASTER_AUTO_POSITION=1", "SHOW SLAVE STATUS",
			"SHOW MASTER STATUS", "rpl_semi_sync_master_enabled", "rpl_semi_sync_master_wait_for_slave_count", "rpl_semi_sync_master_wait_no_slave",
			"rpl_semi_sync_master=semisync_master.so;rpl_semi_sync_slave=semisync_slave.so;clone=mysql_clone.so", "--log-slave-updates=ON"},
		{"8.0.22", "START REPLICA IO_THREAD", "CHANGE MASTER TO MASTER_HOST='h', MASTER_PORT=1, GET_MASTER_PUBLIC_KEY=1, MASTER_AUTO_POSITION=1", "SHOW REPLICA STATUS",
			"SHOW MASTER STATUS", "rpl_semi_sync_master_enabled", "rpl_semi_sync_master_wait_for_slave_count", "rpl_semi_sync_master_wait_no_slave",
			"rpl_semi_sync_master=semisync_master.so;rpl_semi_sync_slave=semisync_slave.so;clone=mysql_clone.so", "--log-slave-updates=ON"},
		{"8.0.36", "START REPLICA IO_THREAD", "CHANGE REPLICATION SOURCE TO SOURCE_HOST='h', SOURCE_PORT=1, GET_SOURCE_PUBLIC_KEY=1, SOURCE_AUTO_POSITION=1", "SHOW REPLICA STATUS",
			"SHOW MASTER STATUS", "rpl_semi_sync_source_enabled", "rpl_semi_sync_source_wait_for_replica_count", "rpl_semi_sync_source_wait_no_replica",
			"rpl_semi_sync_source=semisync_source.so;rpl_semi_sync_replica=semisync_replica.so;clone=mysql_clone.so", "--log-replica-updates=ON"},
		{"8.4.2", "START REPLICA IO_THREAD", "CHANGE REPLICATION SOURCE TO SOURCE_HOST='h', SOURCE_PORT=1, GET_SOURCE_PUBLIC_KEY=1, SOURCE_AUTO_POSITION=1", "SHOW REPLICA STATUS",
			"SHOW BINARY LOG STATUS", "rpl_semi_sync_source_enabled", "rpl_semi_sync_source_wait_for_replica_count", "rpl_semi_sync_source_wait_no_replica",
			"rpl_semi_sync_source=semisync_source.so;rpl_semi_sync_replica=semisync_replica.so;clone=mysql_clone.so", "--log-replica-updates=ON"},
		{"9.7.4-2 for Linux on x86_64 ((Debian))", "START REPLICA IO_THREAD", "CHANGE REPLICATION SOURCE TO SOURCE_HOST='h', SOURCE_PORT=1, GET_SOURCE_PUBLIC_KEY=1, SOURCE_AUTO_POSITION=1", "SHOW REPLICA STATUS",
			"SHOW BINARY LOG STATUS", "rpl_semi_sync_source_enabled", "rpl_semi_sync_source_wait_for_replica_count", "rpl_semi_sync_source_wait_no_replica",
			"rpl_semi_sync_source=semisync_source.so;rpl_semi_sync_replica=semisync_replica.so;clone=mysql_clone.so", "--log-replica-updates=ON"},
	} {
		d, err := dialectOf(c.version)
		if err != nil {
			t.Fatal(err)
		}
		f := newMySQL(d)
		args := f.RequiredOptions(flavor.Startup{InitFile: "/init"})
		for tuned, want := range map[string]bool{"--loose-innodb-log-writer-threads=ON": true, "--replica-parallel-workers=16": d.atLeast(8, 0, 27)} {
			if slices.Contains(args, tuned) || slices.Contains(f.DefaultOptions(nil), tuned) != want {
				t.Errorf("%s: %s: required %q, defaults %q", c.version, tuned, args, f.DefaultOptions(nil))
			}
		}
		for _, arg := range []string{c.updates, "--loose-binlog-expire-logs-auto-purge=OFF"} {
			if !slices.Contains(args, arg) {
				t.Errorf("%s: %s is not in %q", c.version, arg, args)
			}
		}
		if both := slices.Contains(args, "--loose-rpl-semi-sync-master=OFF"); both != (d.atLeast(8, 0, 26) && !d.atLeast(9, 0, 0)) {
			t.Errorf("%s: plugins of the former names are left out: %v", c.version, both)
		}
		if replay := strings.Join(append(f.Replay("relay-bin.000001"), f.StartSerialReplay(flavor.RelayedTransaction{})...), "; "); strings.Contains(replay, "parallel_workers = 0") == d.atLeast(8, 4, 0) ||
			!strings.Contains(replay, "_AUTO_POSITION=0, RELAY_LOG_FILE = 'relay-bin.000001'") || !strings.HasSuffix(replay, f.StartReplica(flavor.ApplierThread)) {
			t.Errorf("%s: %s", c.version, replay)
		}
		if own := slices.Contains(args, "--replicate-same-server-id=ON"); own != d.atLeast(8, 0, 0) {
			t.Errorf("%s: rows of its own server_id: %v", c.version, own)
		}
		for _, pair := range [][2]string{{f.StartReplica(flavor.ReceiverThread), c.start}, {change(d), c.change}, {d.showReplica(), c.show}, {d.showBinlog(), c.binlog},
			{d.semiSource(), c.enabled}, {d.waitCount(), c.count}, {d.waitNoReplica(), c.wait}, {strings.Join(d.plugins(), ";"), c.plugins}} {
			if pair[0] != pair[1] {
				t.Errorf("%s: %q, want %q", c.version, pair[0], pair[1])
			}
		}
		statements := strings.Join(f.AgentAccount(flavor.Login{User: "ha_agent", Hash: "x"}, nil), "\n")
		if dynamic := strings.Contains(statements, "BACKUP_ADMIN"); dynamic != d.atLeast(8, 0, 17) {
			t.Errorf("%s: BACKUP_ADMIN %v in %s", c.version, dynamic, statements)
		}
	}
	for _, version := range []string{"", "10.11.19-MariaDB", "5.6.51"} {
		if _, err := ForVersion(version); !errors.Is(err, flavor.ErrUnsupported) {
			t.Errorf("%q: %v", version, err)
		}
	}
}

// MySQL 8.0 allows IGNORE_SERVER_IDS with GTIDs, and acknowledges what it ignores.
func TestIgnoringTheSourceIsAFilter(t *testing.T) {
	for ignored, want := range map[string]bool{"": false, "12": false, "1": true, "7, 1": true} {
		var st flavor.Status
		addChannel(&st, []flavor.Row{{"Source_Server_Id": "1", "Replicate_Ignore_Server_Ids": ignored}}, nil)
		if got := st.Replica.Filtered; got != want {
			t.Errorf("IGNORE_SERVER_IDS=(%s): filtered is %v", ignored, got)
		}
	}
}

// An arrival after the start of the query counts as now. After the clock was set back its age is unknown.
func TestArrivalInTheFuture(t *testing.T) {
	for age, want := range map[string]time.Duration{"2000": 2 * time.Millisecond, "-1": 0, "-2000": 0, "-3600000000": -1, "": -1} {
		if got := arrivalOf(flavor.Row{"age": age}).Age; got != want {
			t.Errorf("%q µs: %s, want %s", age, got, want)
		}
	}
}

func TestClassify(t *testing.T) {
	server := func(n uint16, text string) error {
		return fmt.Errorf("wrapped: %w", &mysql.MySQLError{Number: n, Message: text})
	}
	for _, c := range []struct {
		err          error
		class, clone flavor.Class
	}{
		{nil, flavor.NoError, flavor.NoError},
		{errors.New("connection lost"), flavor.NoError, flavor.NoError},
		{server(1045, ""), flavor.AccessDenied, flavor.AccessDenied},
		{server(1064, ""), flavor.OtherError, flavor.OtherError},
		{server(3862, "Clone Donor Error: 3118 : Access denied"), flavor.OtherError, flavor.AccountLocked},
		{server(1026, "Error writing file (errno: 28 - No space left)"), flavor.OtherError, flavor.DiskFull},
	} {
		if class, clone := flavor.Classify(c.err), (cloningPart{}).ClassifyClone(c.err); class != c.class || clone != c.clone {
			t.Errorf("%v: classes %d and %d, want %d and %d", c.err, class, clone, c.class, c.clone)
		}
	}
}
