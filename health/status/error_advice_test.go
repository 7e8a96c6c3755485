package status

import (
	"strings"
	"testing"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Each case has a real mysqld error message and the advice expected for it.
func TestStartErrors(t *testing.T) {
	const exited = "start mysqld: mysqld exited: "
	tests := []struct{ err, text, next string }{
		{exited + "[MY-000067] [Server] unknown variable 'expire_logs_days=7'.; [MY-010119] [Server] Aborting",
			"mysqld of n3 does not start: [MY-000067] [Server] unknown variable 'expire_logs_days=7'.", "remove expire_logs_days from"},
		{exited + "[MY-000068] [Server] unknown option '--skip-grant'.", "unknown option", "remove skip-grant from"},
		{exited + "Could not open required defaults file: /etc/my.cnf; Fatal error in defaults handling. Program aborted!", "/etc/my.cnf", "create /etc/my.cnf"},
		{exited + "[MY-010262] [Server] Can't start server: Bind on TCP/IP port: Address already in use; [MY-010257] [Server] Do you already have another mysqld server running on port: 3306 ?", "Bind on", "ss -ltnp"},
		{exited + "[MY-010273] [Server] Could not create unix socket lock file /run/mysqld/mysqld.sock.lock.; [MY-010268] [Server] Unable to setup unix socket lock file.", "lock file", "directory of mysql.socket"},
		{exited + "[MY-012574] [InnoDB] Unable to lock ./ibdata1 error: 11", "ibdata1", "another mysqld runs"},
		{exited + "[MY-013171] [InnoDB] Cannot boot server version 80042 on data directory built by version 90704. Downgrade is not supported", "Downgrade", "install a mysqld"},
		{exited + "[MY-012592] [InnoDB] Operating system error number 13 in a file operation.", "13", "to the user that mysqld runs as"},
		{exited + "[MY-012592] [InnoDB] Operating system error number 28 in a file operation.", "28", "free up space"},
		{exited + "[MY-012592] [InnoDB] Operating system error number 2 in a file operation.", "number 2 ", "mount its file system"},
		{exited + "[MY-010119] [Server] Aborting", "[MY-010119] [Server] Aborting", "error log on n3"},
		{"initialise /srv/mysql: exit status 1: [MY-000067] [Server] unknown variable 'a=1'.", "initialise /srv/mysql", "remove a from"},
	}
	for _, tt := range tests {
		for _, state := range []raftfsm.MysqldState{raftfsm.MysqldDown, raftfsm.MysqldStarting} {
			st := statusOf(func(in *Input) {
				in.Reports["a3"].Report.Mysqld, in.Reports["a3"].Report.MysqldErr = state, tt.err
			})
			if st.Health != api.HealthDegraded || len(st.Issues) != 1 {
				t.Fatalf("%s, %s: %+v", tt.err, state, st)
			}
			i := st.Issues[0]
			if i.Code != coded.CodeMysqldDown || i.Node != "n3" || !strings.Contains(i.Text, tt.text) || !strings.Contains(i.Next, tt.next) {
				t.Errorf("%s, %s: %+v", tt.err, state, i)
			}
		}
	}
}

// A server that has merely exited or is starting has no start error.
func TestNoStartError(t *testing.T) {
	for _, r := range []raftfsm.Report{
		{Mysqld: raftfsm.MysqldDown, MysqldErr: "mysqld exited"},
		{Mysqld: raftfsm.MysqldDown},
		{Mysqld: raftfsm.MysqldStarting},
		{Mysqld: raftfsm.MysqldStarting, MysqldErr: "mysqld exited"},
		{Mysqld: raftfsm.MysqldRunning},
		{Mysqld: raftfsm.MysqldHung, MysqldErr: "start mysqld: x"},
	} {
		if why := r.DecodedStartError(); why != nil {
			t.Errorf("%s %q: %+v", r.Mysqld, r.MysqldErr, why)
		}
	}
}

// The advice for a replica depends on its I/O or SQL thread error.
func TestReplicationAdvice(t *testing.T) {
	const connecting = "Error connecting to source 'ha_r_a3@10.0.0.1:3306'. This was attempt 3/10, with a delay of 1 seconds between attempts. Message: "
	for _, tt := range []struct{ io, sql, next string }{
		{io: connecting + "Can't connect to MySQL server on '10.0.0.1:3306' (111)", next: "network between n3 and n1"},
		{io: connecting + "Your password has expired. To log in you must change it using a client that supports expired passwords.", next: "PASSWORD EXPIRE NEVER"},
		{io: "Got fatal error 1236 from source when reading data from binary log: 'Cannot replicate because the source purged required binary logs.'", next: "n1 has purged"},
		{io: connecting + "Access denied for user 'ha_r_a3'@'10.0.0.3' (using password: YES)", next: "new password"},
		{io: connecting + "Access denied for user 'ha_r_a3'@'10.0.0.3'. Account is locked.", next: "ACCOUNT UNLOCK"},
		{io: connecting + "SSL connection error: SSL is required but the server doesn't support it", next: "TLS settings of both"},
		{io: connecting + "Authentication plugin 'caching_sha2_password' reported error: Authentication requires secure connection.", next: "TLS settings of both"},
		{io: connecting + "User ha_r_a3 already has more than 'max_user_connections' active connections", next: "max_user_connections on n1"},
		{io: "Relay log write failure: could not queue event from source; File '/srv/relay/relay-bin.000007' not found (OS errno 2 - No such file or directory)", next: "relay log directory"},
		{sql: "1032 Could not execute Delete_rows event on table app.t; Can't find record in 't', Error_code: 1032; handler error HA_ERR_KEY_NOT_FOUND", next: "differs from the primary's"},
		{sql: "13146 Column 1 of table 'app.t' cannot be converted from type 'bigint' to type 'int'", next: "different definition on n3"},
		{sql: "1114 The table 't' is full", next: "free up space"},
		{sql: "something new", next: "error log on n3"},
	} {
		st := statusOf(func(in *Input) {
			r := in.Reports["a3"].Report.Replica
			r.IOError, r.SQLError = tt.io, tt.sql
			r.IORunning, r.SQLRunning = tt.io == "", tt.sql == ""
		})
		if len(st.Issues) != 1 || st.Issues[0].Code != coded.CodeNotReplicating || !strings.Contains(st.Issues[0].Next, tt.next) {
			t.Errorf("%s%s: %+v, want %q", tt.io, tt.sql, st.Issues, tt.next)
		}
	}
}

// While failover is paused, the advice is to resume it for those issues that only a failover resolves.
func TestAdviceWhilePaused(t *testing.T) {
	const resume = "run `ha resume`"
	for name, tt := range map[string]struct {
		change           func(*Input)
		primary, replica string // how the advice for the primary's mysqld and for a disconnected replica begins
	}{
		"paused":             {func(*Input) {}, resume, resume},
		"not paused":         {func(in *Input) { in.State.Policy.Paused = false }, "wait", "wait"},
		"failover requested": {func(in *Input) { in.State.Request = &raftfsm.Request{Kind: raftfsm.RequestFailover} }, "wait", "wait"},
		"kept down":          {func(in *Input) { in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeKeptDown}} }, "`ha mysqld start n1`", resume},
	} {
		st := statusOf(func(in *Input) {
			in.State.Policy.Paused = true
			in.Reports["a1"].Report.Mysqld = raftfsm.MysqldDown
			in.Reports["a2"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeLeftFirst}}
			in.Reports["a3"].Report.Mysqld = raftfsm.MysqldDown
			tt.change(in)
		})
		next := map[string]string{}
		for _, i := range st.Issues {
			next[i.Node+" "+i.Code] = i.Next
		}
		for issue, want := range map[string]string{
			"n1 " + coded.CodeMysqldDown: tt.primary,
			"n2 " + coded.CodeLeftFirst:  tt.replica,
			"n3 " + coded.CodeMysqldDown: "wait", // a replica is restarted also while failover is paused
		} {
			if !strings.HasPrefix(next[issue], want) {
				t.Errorf("%s: %s: %q, want %q", name, issue, next[issue], want)
			}
		}
	}
}

// Advice names the statements, variables and programs of the cluster's kind of server.
func TestAdviceInTheServersTerms(t *testing.T) {
	for product, want := range map[string][]string{
		"": {
			"another mysqld runs on the data or the socket of n3: stop it, and keep systemd from starting it (systemctl disable mysql)",
			"TRUNCATE performance_schema.host_cache on n1",
			"raise replica_max_allowed_packet on n3 and max_allowed_packet on n1",
			"give each server a unique server_id and server_uuid (remove auto.cnf of a copied data directory)",
			"load the plugin named in the error, or install xtrabackup on n1 and n3",
			"install the MySQL version of n1 on n3",
		},
		"MariaDB": {
			"another mysqld runs on the data or the socket of n3: stop it, and keep systemd from starting it (systemctl disable mariadb)",
			"FLUSH LOCAL HOSTS on n1",
			"raise slave_max_allowed_packet on n3 and max_allowed_packet on n1",
			"give n3 a new server_id: stop its mysqld, remove auto.cnf from its data directory, and start it",
			"install mariadb-backup on n1 and n3",
			"install the MariaDB version of n1 on n3",
		},
	} {
		b := &statusBuilder{primary: raftfsm.Member{Name: "n1"}}
		b.State.Flavor.Product = product
		for i, got := range []string{
			b.adviceFor(startAdvice, raftfsm.ClassDataInUse, "n3", "").text,
			b.adviceFor(receiveAdvice, raftfsm.ClassHostBlocked, "n3", "").text,
			b.adviceFor(receiveAdvice, raftfsm.ClassPacketSize, "n3", "").text,
			b.adviceFor(receiveAdvice, raftfsm.ClassDuplicateID, "n3", "").text,
			provisionAdvice(b.serverFlavor(), coded.CodeNoEngine, "n3", "n1"),
			provisionAdvice(b.serverFlavor(), coded.CodeVersion, "n3", "n1"),
		} {
			if got != want[i] {
				t.Errorf("product %q: got %q, want %q", product, got, want[i])
			}
		}
	}
}
