package doctor_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"golang.org/x/sys/unix"

	"ha/api"
	"ha/config"
	"ha/config/host/hosttest"
	"ha/health/doctor"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// testHost is a host with a real mysqld and system files that a test may change.
type testHost struct {
	t    *testing.T
	root string // root of the system files; its /proc contains the real mysqld
	node *mysqltest.Node
	cfg  config.Config
	file string
}

func newTestHost(t *testing.T, n *mysqltest.Node) *testHost {
	t.Helper()
	p := &testHost{t: t, root: t.TempDir(), node: n}
	dir := t.TempDir()
	c := n.Config
	p.cfg = config.Config{Name: "n1", Listen: unusedAddress(t), DataDir: filepath.Join(dir, "agent"), RuntimeDir: dir,
		MySQL: config.MySQL{Mysqld: c.Mysqld, DataDir: c.DataDir, Socket: c.Socket, PidFile: c.PidFile, LogFile: c.LogFile, Host: c.Host, Port: c.Port, User: c.User}}
	p.cfg.SetDefaults()
	if err := os.Mkdir(p.cfg.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	p.file = p.write("etc/ha/ha.toml", "[mysql]\nstart_timeout = \"10m\"\n")
	for _, unit := range []string{"ha.service", "ha-step-down.service"} {
		text, err := os.ReadFile("../../deploy/systemd/" + unit)
		if err != nil {
			t.Fatal(err)
		}
		p.wants(unit, p.write("etc/systemd/system/"+unit, string(text)))
	}
	p.link(strconv.Itoa(n.Process.PID()))
	p.link("thread-self")
	p.link("meminfo")
	return p
}

func (p *testHost) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// write creates a system file and its directory.
func (p *testHost) write(name, text string) string {
	p.t.Helper()
	path := filepath.Join(p.root, name)
	p.must(os.MkdirAll(filepath.Dir(path), 0o750))
	p.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// link exposes a path of the real /proc.
func (p *testHost) link(name string) {
	p.t.Helper()
	p.must(os.MkdirAll(filepath.Join(p.root, "proc"), 0o750))
	p.must(os.Symlink("/proc/"+name, filepath.Join(p.root, "proc", name)))
}

func (p *testHost) wants(unit, target string) string {
	p.t.Helper()
	link := filepath.Join(p.root, "etc/systemd/system/multi-user.target.wants", unit)
	p.must(os.MkdirAll(filepath.Dir(link), 0o750))
	p.must(os.Symlink(target, link))
	return link
}

// replaced replaces the contents of a system file and returns a function that restores them.
func (p *testHost) replaced(name string, change func(string) string) func() {
	p.t.Helper()
	path := filepath.Join(p.root, name)
	old, err := os.ReadFile(path)
	p.must(err)
	was := path + ".was" // this also preserves a symbolic link
	p.must(os.Rename(path, was))
	p.write(name, change(string(old)))
	return func() { p.must(os.Rename(was, path)) }
}

// diagnose runs the checks of `ha doctor` with an agent, except for the cluster's own issues.
func (p *testHost) diagnose(fix bool) []api.Finding {
	p.t.Helper()
	h := doctor.NewHost(&p.cfg, p.file)
	h.Root, h.Mysqld = p.root, p.node.Config
	h.Agent = fix // findings that a running agent corrects
	ctx := mysqltest.Ctx(p.t, time.Minute)
	own, err := h.CheckServer(ctx, fix)
	if err != nil {
		p.t.Errorf("not looked at: %v", err)
	}
	found := append(h.CheckHost(ctx, fix), own...)
	return slices.DeleteFunc(found, func(f api.Finding) bool { return f.Code == "HA-CLOCK" }) // caused by the test machine
}

// fault is injected and then undone. A fault without a code is harmless and must not be reported.
type fault struct {
	code  string
	plant func(p *testHost) (undo func())
}

// statements returns a server fault, given the statements that inject it and those that undo it.
func statements(code, plant, cure string) fault {
	return fault{code, func(p *testHost) func() {
		p.t.Helper()
		p.node.Exec(strings.Split(plant, "; ")...)
		return func() { p.node.Exec(strings.Split(cure, "; ")...) }
	}}
}

// variable returns the fault of a server variable with a wrong value.
func variable(code, name, wrong string) fault {
	return fault{code, func(p *testHost) func() {
		p.t.Helper()
		was := p.node.Value("SELECT @@global." + name)
		if _, err := strconv.Atoi(was); err != nil {
			was = "'" + was + "'"
		}
		p.node.Exec("SET GLOBAL " + name + " = " + wrong)
		return func() { p.node.Exec("SET GLOBAL " + name + " = " + was) }
	}}
}

const aSource = "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.3.254', SOURCE_AUTO_POSITION="

// mysqlFaults need statements or features that only MySQL has.
var mysqlFaults = []fault{
	variable("HA-BINLOG-ERROR", "binlog_error_action", "IGNORE_ERROR"),
	variable("HA-OFFLINE-MODE", "offline_mode", "ON"),
	variable("HA-COMMIT-ORDER", "replica_preserve_commit_order", "OFF"),
	variable("HA-DOUBLEWRITE", "innodb_doublewrite", "DETECT_ONLY"),
	statements("HA-FILTER", "CHANGE REPLICATION FILTER REPLICATE_DO_DB = (app)", "CHANGE REPLICATION FILTER REPLICATE_DO_DB = ()"),
	statements("HA-AUTO-POSITION", aSource+"0", "RESET REPLICA ALL"),
	statements("HA-CHANNELS", aSource+"1 FOR CHANNEL 'a'; "+aSource+"1 FOR CHANNEL 'b'", "RESET REPLICA ALL"),
	statements("HA-PRIVILEGES", "REVOKE CLONE_ADMIN ON *.* FROM ha_agent@localhost", "GRANT CLONE_ADMIN ON *.* TO ha_agent@localhost WITH GRANT OPTION"),
	// An upgrade leaves these behind.
	statements("HA-OLD-LOGIN", "CREATE USER old; UPDATE mysql.user SET plugin='mysql_native_password' WHERE User='old'; FLUSH PRIVILEGES",
		"DELETE FROM mysql.user WHERE User='old'; FLUSH PRIVILEGES"),
	statements("HA-OLD-SEMISYNC", "INSERT INTO mysql.plugin VALUES ('rpl_semi_sync_master', 'semisync_master.so')", "DELETE FROM mysql.plugin"),
	statements("HA-NO-CLONE", "UNINSTALL PLUGIN clone", "INSTALL PLUGIN clone SONAME 'mysql_clone.so'"),
	statements("HA-NO-SEMISYNC", "UNINSTALL PLUGIN rpl_semi_sync_replica", "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'"),
	{"HA-PLAIN-LOGIN", plainLogin},
	{"HA-IPV6-DONOR", func(p *testHost) func() {
		was := p.cfg.MySQL.Host
		p.cfg.MySQL.Host = "2001:db8::1"
		return func() { p.cfg.MySQL.Host = was }
	}},
	statements("", "SET GLOBAL binlog_transaction_compression = ON", "SET GLOBAL binlog_transaction_compression = OFF"),
	statements("HA-COMPRESSED", "SET GLOBAL binlog_transaction_compression = ON, GLOBAL replica_max_allowed_packet = 16777216",
		"SET GLOBAL binlog_transaction_compression = OFF, GLOBAL replica_max_allowed_packet = DEFAULT"),
	{"HA-COMPRESSED", foreignReader},
	{"HA-OTHER-MANAGER", func(p *testHost) func() {
		_, port, _ := net.SplitHostPort(unusedAddress(p.t)) // it takes the address of an interface only
		p.node.Exec("INSTALL PLUGIN group_replication SONAME 'group_replication.so'", "SET GLOBAL group_replication_group_name = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa'",
			"SET GLOBAL group_replication_local_address = '127.0.0.1:"+port+"'", "SET GLOBAL group_replication_bootstrap_group = ON", "START GROUP_REPLICATION")
		return func() {
			p.node.Exec("STOP GROUP_REPLICATION", "SET GLOBAL super_read_only = OFF", "UNINSTALL PLUGIN group_replication", "RESET REPLICA ALL")
		}
	}},
}

// mariaDBFaults need statements or features that only MariaDB has.
var mariaDBFaults = []fault{
	statements("HA-FILTER", aSource+"1; SET GLOBAL replicate_do_db = 'app'", "SET GLOBAL replicate_do_db = ''; RESET REPLICA ALL"),
	statements("HA-CHANNELS", "CHANGE MASTER 'a' TO MASTER_HOST='127.0.3.254'; CHANGE MASTER 'b' TO MASTER_HOST='127.0.3.253'", "RESET SLAVE 'a' ALL; RESET SLAVE 'b' ALL"),
	statements("HA-PRIVILEGES", "REVOKE BINLOG REPLAY ON *.* FROM ha_agent@localhost", "GRANT BINLOG REPLAY ON *.* TO ha_agent@localhost WITH GRANT OPTION"),
	statements("HA-ENGINE", "CREATE TABLE app.a (id INT PRIMARY KEY) ENGINE=Aria", "DROP TABLE app.a"),
	statements("HA-NO-KEY", "CREATE TABLE app.a (id INT) WITH SYSTEM VERSIONING", "DROP TABLE app.a"),
	statements("HA-VERSIONED-BY-ID", "CREATE TABLE app.a (id INT PRIMARY KEY, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, "+
		"PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING", "DROP TABLE app.a"),
	statements("", "CREATE SEQUENCE app.s", "DROP SEQUENCE app.s"),
	statements("HA-UNLOGGED-SEQUENCE", "CREATE SEQUENCE app.s; CREATE TABLE app.a (id INT PRIMARY KEY DEFAULT NEXTVAL(app.s)); "+
		"CREATE TRIGGER app.u BEFORE UPDATE ON app.a FOR EACH ROW SET NEW.id = NEW.id", "DROP TABLE app.a; DROP SEQUENCE app.s"),
	statements("", "CREATE ROLE r; CREATE DEFINER=r VIEW app.v AS SELECT 1", "DROP VIEW app.v; DROP ROLE r"),
	statements("HA-IGNORES-READ-ONLY", "CREATE USER boss; GRANT ALL ON *.* TO boss", "DROP USER boss"),
	statements("HA-IGNORES-READ-ONLY", "CREATE ROLE boss; GRANT READ_ONLY ADMIN ON *.* TO boss", "DROP ROLE boss"),
	statements("", "CREATE USER boss; GRANT ALL ON *.* TO boss; REVOKE READ_ONLY ADMIN ON *.* FROM boss", "DROP USER boss"),
	statements("", "CREATE USER boss ACCOUNT LOCK; GRANT ALL ON *.* TO boss", "DROP USER boss"),
	variable("HA-DOMAINS", "gtid_domain_id", "7"),
	{"HA-NO-BACKUP-TOOL", func(p *testHost) func() {
		was, alone := p.node.Config.Mysqld, filepath.Join(p.t.TempDir(), "mariadbd")
		p.must(os.WriteFile(alone, []byte("#!/bin/sh\nexec "+was+" \"$@\"\n"), 0o700))
		tool := filepath.Join(filepath.Dir(alone), "mariadb-backup") // this hides any tool in PATH
		p.must(os.WriteFile(tool, []byte("#!/bin/sh\nexit 1\n"), 0o700))
		p.node.Config.Mysqld = alone
		return func() { p.node.Config.Mysqld = was }
	}},
}

var faults = []fault{
	variable("HA-SYNC-BINLOG", "sync_binlog", "0"),
	variable("HA-FLUSH-LOG", "innodb_flush_log_at_trx_commit", "2"),
	statements("HA-SYNC-RELAY", "SET GLOBAL rpl_semi_sync_replica_enabled = ON; SET GLOBAL sync_relay_log = 10000",
		"SET GLOBAL sync_relay_log = 1; SET GLOBAL rpl_semi_sync_replica_enabled = OFF"),
	variable("HA-EXEC-MODE", "replica_exec_mode", "IDEMPOTENT"),
	variable("HA-WAIT-NO-REPLICA", "rpl_semi_sync_source_wait_no_replica", "OFF"),
	variable("HA-WAIT-POINT", "rpl_semi_sync_source_wait_point", "AFTER_COMMIT"),
	variable("HA-CONNECTIONS", "max_connections", "30"),
	statements("HA-DELAY", aSource+"1, SOURCE_DELAY=60", "RESET REPLICA ALL"),
	statements("HA-NO-KEY", "CREATE TABLE app.a (id INT, UNIQUE (id))", "DROP TABLE app.a"),
	statements("HA-ENGINE", "CREATE TABLE app.a (id INT PRIMARY KEY) ENGINE=MyISAM", "DROP TABLE app.a"),
	statements("HA-MEMORY", "CREATE TABLE app.a (id INT PRIMARY KEY) ENGINE=MEMORY", "DROP TABLE app.a"),
	statements("HA-DEFINER", "CREATE DEFINER='gone'@'%' EVENT app.e ON SCHEDULE EVERY 1 YEAR DO SELECT 1", "DROP EVENT app.e"),
	statements("HA-DEFINER", "CREATE DEFINER='gone'@'%' VIEW app.v AS SELECT 1", "DROP VIEW app.v"),
	statements("", "SET GLOBAL event_scheduler = ON; CREATE DEFINER='app'@'10.0.0.5' EVENT app.e ON SCHEDULE EVERY 1 YEAR DO SELECT 1",
		"DROP EVENT app.e; SET GLOBAL event_scheduler = OFF"), // app@'%' does
	statements("HA-SCHEDULER", "CREATE EVENT app.e ON SCHEDULE EVERY 1 YEAR DO SELECT 1", "DROP EVENT app.e"),
	statements("", "CREATE EVENT app.e ON SCHEDULE EVERY 1 YEAR DISABLE DO SELECT 1", "DROP EVENT app.e"),
	{"HA-CERTIFICATE", oldCertificate},
	{"HA-LONG-LOG", longLog},
	{"", func(p *testHost) func() { // logrotate will rotate it
		rule, undo := p.write("etc/logrotate.d/mysql", filepath.Dir(p.cfg.MySQL.LogFile)+"/*.log {\n\tweekly\n}\n"), longLog(p)
		return func() { undo(); p.must(os.Remove(rule)) }
	}},
	{"HA-LIMITS", func(p *testHost) func() {
		var was unix.Rlimit
		p.must(unix.Prlimit(p.node.Process.PID(), unix.RLIMIT_NOFILE, nil, &was))
		p.must(unix.Prlimit(p.node.Process.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 5000, Max: was.Max}, nil))
		return func() { p.must(unix.Prlimit(p.node.Process.PID(), unix.RLIMIT_NOFILE, &was, nil)) }
	}},
	{"HA-BUFFER-POOL", func(p *testHost) func() {
		return p.replaced("proc/meminfo", func(string) string { return "MemTotal:       32768 kB\n" })
	}},
	{"HA-OTHER-MANAGER", func(p *testHost) func() {
		program := filepath.Join(p.t.TempDir(), "orchestrator")
		text, err := os.ReadFile("/bin/sleep")
		p.must(err)
		p.must(os.WriteFile(program, text, 0o700))
		other := exec.Command(program, "600")
		p.must(other.Start())
		p.link(strconv.Itoa(other.Process.Pid))
		return func() { p.must(other.Process.Kill()); _ = other.Wait() }
	}},
	{"HA-MYSQL-UNIT", func(p *testHost) func() {
		link := p.wants("mysql.service", "/lib/systemd/system/mysql.service")
		return func() { p.must(os.Remove(link)) }
	}},
	{"HA-UNIT", func(p *testHost) func() {
		return p.replaced("etc/systemd/system/ha.service", func(s string) string { return strings.Replace(s, "KillMode=process\n", "", 1) })
	}},
	{"HA-UNIT", func(p *testHost) func() {
		over := p.write("etc/systemd/system/ha.service.d/mine.conf", "[Service]\nOOMPolicy=stop\n")
		return func() { p.must(os.Remove(over)) }
	}},
	{"HA-NO-STEP-DOWN", func(p *testHost) func() {
		link := filepath.Join(p.root, "etc/systemd/system/multi-user.target.wants/ha-step-down.service")
		p.must(os.Rename(link, p.root+"/away"))
		return func() { p.must(os.Rename(p.root+"/away", link)) }
	}},
	{"HA-APPARMOR", func(p *testHost) func() {
		profile := p.write("sys/kernel/security/apparmor/profiles", "/usr/sbin/mysqld (enforce)\n")
		return func() { p.must(os.Remove(profile)) }
	}},
	{"HA-CONFIG", func(p *testHost) func() {
		return p.replaced("etc/ha/ha.toml", func(string) string { return "[mysql]\nstart_timeout = 10\n" })
	}},
	{"HA-PORT", func(p *testHost) func() {
		l, err := net.Listen("tcp", p.cfg.Listen)
		p.must(err)
		return func() { p.must(l.Close()) }
	}},
	{"HA-PORT", func(p *testHost) func() {
		l, err := net.ListenPacket("udp", p.cfg.Listen)
		p.must(err)
		return func() { p.must(l.Close()) }
	}},
	{"HA-OPTION", func(p *testHost) func() {
		p.node.Config.DefaultsFile = p.write("etc/mysql/my.cnf", "[mysqld]\nsync_binlog = 100\n")
		return func() { p.node.Config.DefaultsFile = "" }
	}},
	{"HA-MYSQLD-RUNNING", func(p *testHost) func() { // an agent would have used another socket
		was := p.node.Config.Socket
		link := was + ".link"
		p.must(os.Symlink(was, link))
		p.node.Config.Socket = link
		return func() { p.node.Config.Socket = was; p.must(os.Remove(link)) }
	}},
	{"HA-ADDRESS", func(p *testHost) func() {
		was := p.cfg.Listen
		p.cfg.Listen = "192.0.2.1:8801"
		return func() { p.cfg.Listen = was }
	}},
	{"HA-NETWORK-DISK", func(p *testHost) func() {
		p.must(os.Remove(p.root + "/proc/thread-self"))
		p.write("proc/thread-self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 0:50 / "+p.cfg.DataDir+" rw,noatime shared:1 - nfs4 10.0.0.9:/data rw,vers=4.2\n")
		return func() { p.must(os.RemoveAll(p.root + "/proc/thread-self")); p.link("thread-self") }
	}},
}

// mounts are faults of the disk that holds the agent's data.
var mounts = []struct{ code, kind, options string }{
	{"HA-MEMORY-DISK", "tmpfs", "size=10m"},
	{"HA-INODES", "tmpfs", "size=10m,nr_inodes=100"},
	{"HA-READ-ONLY-FS", "tmpfs", "size=10m,ro"},
}

// Each fault is reported with its code, and the host has no findings before or after it.
//
//ha:run mysql=ci mariadb=long mysql-9=release disk
func TestDoctorFindsInjectedFaults(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	p := newTestHost(t, n)
	n.Exec("SET GLOBAL super_read_only = OFF")
	p.healthy("at first")
	codes := map[string]bool{}
	own := mysqlFaults
	if mysqltest.OnMariaDB(t) {
		own = mariaDBFaults
	}
	for _, f := range slices.Concat(own, faults) {
		undo := f.plant(p)
		if f.code == "" {
			p.healthy("with what is no fault")
		} else {
			p.finds(f.code)
			codes[f.code] = true
		}
		undo()
		p.healthy("after " + f.code)
	}
	hosttest.OwnMounts(t, func() {
		for _, m := range mounts {
			flags := uintptr(0)
			if strings.HasSuffix(m.options, ",ro") {
				flags = unix.MS_RDONLY
			}
			if err := unix.Mount("none", p.cfg.DataDir, m.kind, flags, strings.TrimSuffix(m.options, ",ro")); err != nil {
				t.Error(err)
				return
			}
			p.finds(m.code)
			codes[m.code] = true
			if err := unix.Unmount(p.cfg.DataDir, 0); err != nil {
				t.Error(err)
			}
		}
	})
	p.healthy("at last")
	if len(codes) < 25 {
		t.Errorf("only %d kinds of faults were planted", len(codes))
	}
	t.Logf("%d kinds of faults were found", len(codes))
}

func (p *testHost) finds(code string) {
	p.t.Helper()
	found := p.diagnose(false)
	i := slices.IndexFunc(found, func(f api.Finding) bool { return f.Code == code })
	if i < 0 {
		p.t.Errorf("%s is not found: %+v", code, found)
	} else if found[i].Text == "" || found[i].Do == "" {
		p.t.Errorf("%s without a cure: %+v", code, found[i])
	} else {
		p.t.Logf("%s %s\n    next: %s", code, found[i].Text, found[i].Do)
	}
}

func (p *testHost) healthy(when string) {
	p.t.Helper()
	if found := p.diagnose(false); len(found) > 0 {
		p.t.Errorf("%s: found on a good host: %+v", when, found)
	}
}

// longLog enlarges the error log as a sparse file.
func longLog(p *testHost) func() {
	was, err := os.Stat(p.cfg.MySQL.LogFile)
	p.must(err)
	p.must(os.Truncate(p.cfg.MySQL.LogFile, 3<<30))
	return func() { p.must(os.Truncate(p.cfg.MySQL.LogFile, was.Size())) }
}

// plainLogin logs in with the C client library without TLS, relying on the server's password cache.
func plainLogin(p *testHost) func() {
	c := p.node.Config
	client := func(mode string) (*exec.Cmd, io.Closer) {
		cmd := exec.Command(filepath.Join(filepath.Dir(c.Mysqld), "mysql"), "--no-defaults", "--protocol=TCP", "-h"+c.Host, fmt.Sprintf("-P%d", c.Port),
			"-u"+mysqltest.AppUser, "-p"+mysqltest.AppPassword, "--ssl-mode="+mode)
		in, err := cmd.StdinPipe() // it stays until that is closed
		p.must(err)
		p.must(cmd.Start())
		return cmd, in
	}
	first, in := client("REQUIRED")
	p.must(in.Close())
	p.must(first.Wait())
	second, in := client("DISABLED")
	polltest.Eventually(p.t, 10*time.Second, "a client without TLS", func() bool {
		return p.node.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE CONNECTION_TYPE = 'TCP/IP' AND PROCESSLIST_USER = ?", mysqltest.AppUser) == "1"
	})
	return func() { p.must(in.Close()); p.must(second.Wait()) }
}

// foreignReader reads a compressed binary log with an account that is not a member's.
func foreignReader(p *testHost) func() {
	const dumps = "FROM performance_schema.threads WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%'"
	c := p.node.Config
	p.node.Exec("SET GLOBAL binlog_transaction_compression = ON")
	reader := replication.NewBinlogSyncer(replication.BinlogSyncerConfig{ServerID: 4242, Host: c.Host, Port: uint16(c.Port), DisableRetrySync: true,
		User: mysqltest.ReplUser, Password: mysqltest.ReplPassword, TLSConfig: &tls.Config{InsecureSkipVerify: true}, Logger: slog.New(slog.DiscardHandler)})
	_, err := reader.StartSync(gomysql.Position{Pos: 4})
	p.must(err)
	polltest.Eventually(p.t, 10*time.Second, "a dump thread", func() bool { return p.node.Value("SELECT COUNT(*) "+dumps) == "1" })
	return func() { reader.Close(); p.node.Exec("SET GLOBAL binlog_transaction_compression = OFF") }
}

// oldCertificate gives mysqld a certificate that expires tomorrow.
func oldCertificate(p *testHost) func() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	p.must(err)
	is := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, is, is, key.Public(), key)
	p.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	p.must(err)
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	was := map[string][]byte{}
	for _, variable := range []string{"ssl_cert", "ssl_key"} {
		path := filepath.Join(p.node.Config.DataDir, filepath.Base(p.node.Value("SELECT @@"+variable)))
		was[path], err = os.ReadFile(path)
		p.must(err)
	}
	for path := range was {
		p.must(os.WriteFile(path, both, 0o600))
	}
	p.node.Exec("ALTER INSTANCE RELOAD TLS")
	return func() {
		for path, text := range was {
			p.must(os.WriteFile(path, text, 0o600))
		}
		p.node.Exec("ALTER INSTANCE RELOAD TLS")
	}
}

// --fix applies and reports the safe fixes, and leaves the other findings.
func TestDoctorFixes(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	p := newTestHost(t, n)
	n.Exec("SET GLOBAL sync_binlog = 0", "SET GLOBAL replica_exec_mode = IDEMPOTENT")
	link := p.wants("mysql.service", "/lib/systemd/system/mysql.service")
	fixed := map[string]string{}
	for _, f := range p.diagnose(true) {
		if f.NotFixed != "" {
			t.Errorf("%+v", f)
		}
		fixed[f.Code] = f.Fixed
	}
	if len(fixed) != 3 || fixed["HA-SYNC-BINLOG"] != "SET GLOBAL sync_binlog = 1" || !strings.Contains(fixed["HA-MYSQL-UNIT"], link) || fixed["HA-EXEC-MODE"] != "" {
		t.Errorf("fixed: %q", fixed)
	}
	if now := p.diagnose(false); len(now) != 1 || now[0].Code != "HA-EXEC-MODE" {
		t.Errorf("left: %+v", now)
	}
}

// A source and its replica must have different server_ids.
//
//ha:run mysql=ci mariadb=long mysql-9=release disk
func TestDoctorComparesServerIDs(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	mysqltest.Primary(t, 1, nodes...)
	p := newTestHost(t, nodes[0])
	p.healthy("with a replica")
	nodes[1].Exec("STOP REPLICA", "SET GLOBAL server_id = "+nodes[0].Value("SELECT @@server_id"), "START REPLICA")
	shared := func(p *testHost) bool {
		return slices.ContainsFunc(p.diagnose(false), func(f api.Finding) bool { return f.Code == "HA-SERVER-ID" })
	}
	replica := newTestHost(t, nodes[1])
	polltest.Eventually(t, 10*time.Second, "the replica sees it", func() bool { return shared(replica) })
	if mysqltest.OnMariaDB(t) { // its replica does not connect, and its source knows replicas only by their server_id
		return
	}
	polltest.Eventually(t, 10*time.Second, "the source sees it", func() bool { return shared(p) })
	nodes[1].Exec("STOP REPLICA", "SET GLOBAL server_id = "+nodes[2].Value("SELECT @@server_id"), "START REPLICA")
	polltest.Eventually(t, 20*time.Second, "the source sees that two replicas share one", func() bool { return shared(p) })
}

// unusedAddress returns an address that an agent could listen on.
func unusedAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.3.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
