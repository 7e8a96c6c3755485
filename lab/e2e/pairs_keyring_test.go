package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

const rotateMasterKey = "ALTER INSTANCE ROTATE INNODB MASTER KEY"

// useKeyrings gives each server a keyring of its own, and encrypts the binary logs and the load's table. The
// component's manifest must be next to the binary, so each node runs mysqld through a link.
func (a archiving) useKeyrings() {
	a.Helper()
	base := filepath.Dir(filepath.Dir(a.Mysqld))
	plugins, _ := filepath.Glob(filepath.Join(base, "lib", "plugin", "*.so"))
	if len(plugins) == 0 {
		a.Skip("needs a mysqld that is not a wrapper script, such as that of MYSQL=8.4")
	}
	for _, s := range a.Servers {
		dir := filepath.Join(a.NodeDir(s.Name), "server")
		a.must(os.Mkdir(dir, 0o700))
		for _, file := range append(plugins, a.Mysqld) {
			a.must(os.Symlink(file, filepath.Join(dir, filepath.Base(file))))
		}
		a.must(os.WriteFile(filepath.Join(dir, "mysqld.my"), []byte(`{"components": "file://component_keyring_file"}`), 0o400))
		a.must(os.WriteFile(filepath.Join(dir, "component_keyring_file.cnf"), fmt.Appendf(nil, `{"path": %q, "read_only": false}`, filepath.Join(a.NodeDir(s.Name), "keys")), 0o600))
		a.editConfig(s.Name, a.Mysqld, filepath.Join(dir, "mysqld"))
		a.addOptions(s.Name, "--plugin-dir="+dir, "--binlog-encryption=ON")
	}
	a.killAll()
	for _, n := range a.Nodes {
		a.start(n.Name)
	}
	a.asRoot(a.healthy().Primary, "ALTER TABLE app.load_rows ENCRYPTION='Y'")
}

// rebuildDuringRotation rotates the master key while a replica is being copied.
func (a archiving) rebuildDuringRotation(node string) {
	a.Helper()
	before := a.uuid(node)
	rebuild := a.command("rebuild", "--node", node, "--from", "best", "--throttle", "6MB")
	a.eventually(copyTimeout, "the copy", func() (bool, string) {
		st := copies{a.e2e}.rebuild(node)
		return rebuild.ended() || st.Phase == raftfsm.CopyRunning && st.Total > 0 && st.Bytes > st.Total/2, rebuild.output()
	})
	for !rebuild.ended() && (copies{a.e2e}).rebuild(node).Phase == raftfsm.CopyRunning {
		a.asRoot("n1", rotateMasterKey)
		time.Sleep(time.Second)
	}
	a.exits(rebuild, coded.ExitOK)
	if log, _ := os.ReadFile(a.AgentLog(node)); bytes.Contains(log, []byte("does not start on the copy")) {
		a.Error("the key of the first copy was lost")
	}
	if a.healthy(); a.uuid(node) == before {
		a.Error("the node has its old data")
	}
	a.number(node, "SELECT COUNT(*) FROM app.load_rows")
}

func TestPairKeyring(t *testing.T) {
	pairs(t)
	mysqltest.SkipOnMariaDB(t, "it has no keyring components")
	a := newArchiving(t, "", sandbox.Options{Base: "127.0.175.0"})
	a.useKeyrings()
	a.startArchive("")
	a.succeeds("backup", "--from", a.archiver)

	a.pair("table restore across a key rotation", func(a archiving) {
		a.asRoot("n1", rotateMasterKey)
		a.succeeds("restore", "--table", "app.load_rows", "--as", "restored", "--until", a.archivedMoment().Format(time.RFC3339Nano))
		if a.number("n1", "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME = 'restored' AND CREATE_OPTIONS LIKE '%ENCRYPTION=_Y%'") != 1 {
			a.Error("the copy of an encrypted table is not encrypted")
		}
	})
	a.pair("table restore without the keys of the donor", func(a archiving) {
		a.succeeds("backup", "--from", "n2")
		other := a.newestBackup()
		defer os.RemoveAll(other)
		for _, args := range [][]string{{"--until", a.archivedMoment().Format(time.RFC3339Nano)}, {other}} {
			restore := a.command(append([]string{"restore", "--table", "app.load_rows", "--as", "keyless"}, args...)...)
			a.prints(a.exits(restore, coded.ExitRefused), coded.CodeKeyring)
		}
	})
	// An encrypted binary log cannot be truncated, so the server is rebuilt, and its new logs begin later.
	a.pair("archiving primary crashes with a waiting commit", func(a archiving) {
		a.must(a.AcksBy(a.Context(), raftfsm.AcksByMysqld))
		a.makePrimary(a.archiver)
		a.must(a.Set(a.Context(), "availability=strict"))
		before, db := a.uuid(a.archiver), a.root(a.archiver)
		a.frozen("n1", sandbox.KillMysqld)
		a.frozen("n2", sandbox.KillMysqld)
		time.Sleep(10 * slowPace)
		a.eventually(time.Minute, "a waiting commit", func() (bool, string) { n, err := committing(a.Context(), db); return n > 0, fmt.Sprint(err) })
		at := time.Now()
		a.kill(a.archiver, sandbox.KillHost)
		a.kill("n1", sandbox.KillMysqld)
		a.kill("n2", sandbox.KillMysqld)
		a.takenOver(a.archiver, at, 2*time.Minute)
		a.start(a.archiver)
		if end := (copies{a.e2e}).ended(a.archiver); !end.OK || a.uuid(a.archiver) == before {
			a.Fatalf("the former primary was not rebuilt: %+v", end)
		}
		a.restoresPresent()
	})
	a.pair("key rotation during a rebuild", func(a archiving) { a.rebuildDuringRotation("n2") })
	if os.Geteuid() == 0 {
		a.kill("n2", sandbox.KillHost)
		copies{a.e2e}.mount("n2")
		a.start("n2")
		// A temporary server runs CLONE, and uses the same keyring file as the node's own.
		a.pair("key rotation during a rebuild on a mount point", func(a archiving) { a.rebuildDuringRotation("n2") })
	}
	a.check()
}
