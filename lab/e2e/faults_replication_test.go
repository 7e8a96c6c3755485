package e2e

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

// replicationFaults are those of receivers and appliers, and of commits that wait.
var replicationFaults = []fault{
	{"an ack is dropped on a quiet system", func(e *e2e, st api.Status) {
		// A replica that resumes acknowledging does not acknowledge what it received before, so the
		// commit waits for the next acknowledgement.
		row, answer, held := e.unacknowledged(st)
		began := time.Now()
		select {
		case err := <-answer:
			if err != nil {
				e.Errorf("a commit whose ack was lost: %v", err)
			}
		case <-time.After(3 * time.Second): // before the load times out and sends another commit
			e.Errorf("a commit whose ack was lost still waits, row %d", row)
		}
		e.Logf("held by both replicas after %s, acknowledged %s after they acknowledge again", held.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
	}, stays},
	{"SQL threads stopped on all replicas, and the primary dies", func(e *e2e, st api.Status) {
		for _, r := range replicasOf(st) {
			e.asRoot(r, "STOP REPLICA SQL_THREAD")
		}
		e.grow(20) // no replica applies these rows
		at := time.Now()
		e.kill(st.Primary, sandbox.KillMysqld)
		e.takenOver(st.Primary, at, 20*time.Second)
	}, moved},
	{"appliers of all replicas 4 s behind, and the primary dies", func(e *e2e, st api.Status) {
		var ends []func()
		for _, r := range replicasOf(st) {
			end, err := load.Lock(e.Context(), e.root(r), "load_rows")
			if err != nil {
				e.Fatal(err)
			}
			ends = append(ends, end)
		}
		e.wait(4 * time.Second)
		at := time.Now()
		e.kill(st.Primary, sandbox.KillMysqld)
		for _, end := range ends {
			end()
		}
		e.takenOver(st.Primary, at, 20*time.Second)
	}, moved},
	{"the relay log of a replica has holes", func(e *e2e, st api.Status) {
		r := replicaOf(st)
		e.asRoot(r, "STOP REPLICA SQL_THREAD")
		e.grow(50)
		e.kill(r, sandbox.KillHost)
		files, err := filepath.Glob(filepath.Join(e.NodeDir(r), "data", "*relay*.0*"))
		if err != nil || len(files) == 0 {
			e.Fatalf("relay logs: %v, %v", files, err)
		}
		for _, name := range files {
			text, err := os.ReadFile(name)
			if err != nil {
				e.Fatal(err)
			}
			begins := 4
			for i := 0; i < 2 && begins < len(text); i++ { // skip the format description and the event after it
				begins += int(binary.LittleEndian.Uint32(text[begins+9:]))
			}
			clear(text[begins:])
			if err := os.WriteFile(name, text, 0o600); err != nil {
				e.Fatal(err)
			}
		}
		e.start(r)
	}, stays},
	{"switchover while commits wait for acks", func(e *e2e, st api.Status) {
		var thaw []func()
		for _, r := range replicasOf(st) {
			thaw = append(thaw, e.frozen(r, "mysqld"))
		}
		at := time.Now()
		e.wait(500 * time.Millisecond)
		code, said := e.try("switchover", "--timeout", "10s")
		e.Logf("exit %d after %s: %s", code, time.Since(at).Round(10*time.Millisecond), strings.TrimSpace(said))
		if code == coded.ExitOK {
			e.Errorf("no replica could take over: %s", said)
		}
		if took := time.Since(at); took > 12*time.Second {
			e.Errorf("it gave up after %s", took)
		}
		for _, f := range thaw {
			f()
		}
	}, maybe},
}

func replicasOf(st api.Status) (out []string) {
	for _, n := range st.Nodes {
		if n.Role == "replica" {
			out = append(out, n.Name)
		}
	}
	return out
}

// asRoot runs statements on a server as root.
func (e *e2e) asRoot(node string, stmts ...string) {
	e.Helper()
	db := e.root(node)
	for _, stmt := range stmts {
		if _, err := db.ExecContext(e.Context(), stmt); err != nil {
			e.Fatalf("%s on %s: %v", stmt, node, err)
		}
	}
}

// unacknowledged commits a row while the replicas briefly do not acknowledge. On return they
// acknowledge again, and answer delivers the commit's result.
func (e *e2e) unacknowledged(st api.Status) (row int64, answer <-chan error, held time.Duration) {
	e.Helper()
	db, receive := e.root(st.Primary), func(flag string) {
		for _, r := range replicasOf(st) {
			e.asRoot(r, "STOP REPLICA IO_THREAD", "SET GLOBAL rpl_semi_sync_replica_enabled="+flag, "START REPLICA IO_THREAD")
		}
	}
	defer receive("ON")
	if mysqltest.OnMariaDB(e) { // its receivers restart so slowly that the agents would turn acknowledgements on first
		for _, r := range replicasOf(st) {
			defer e.frozen(r, "agent")()
		}
	}
	receive("OFF")
	row, began, done := -time.Now().UnixNano(), time.Now(), make(chan error, 1)
	go func() {
		_, err := db.ExecContext(e.Context(), fmt.Sprintf("INSERT INTO load_rows VALUES (%d, 1)", row))
		done <- err
	}()
	for _, r := range replicasOf(st) {
		e.eventually(5*time.Second, r+" holds the row", func() (bool, string) {
			var n int
			err := e.rootRow(e.Context(), r, "SELECT COUNT(*) FROM load_rows WHERE writer = ?", row).Scan(&n)
			return n == 1, fmt.Sprint(n, err)
		})
	}
	held = time.Since(began)
	if len(done) > 0 {
		e.Fatalf("it was acknowledged, or failed: %v", <-done)
	}
	return row, done, held
}

// endLoser kills the second of two mysqlds started at once: the one that is not in the PID file
// and waits for the other's locks.
func (e *e2e) endLoser(node string, args []string) {
	e.Helper()
	path := ""
	for _, arg := range args {
		if v, ok := strings.CutPrefix(arg, "--pid-file="); ok {
			path = v
		}
	}
	e.eventually(20*time.Second, "one mysqld on "+node, func() (bool, string) {
		text, err := os.ReadFile(path)
		winner := strings.TrimSpace(string(text))
		var rest []int
		pids := e.PIDs(node, "mysqld")
		for _, pid := range pids {
			if fmt.Sprint(pid) != winner {
				rest = append(rest, pid)
			}
		}
		if err != nil || len(rest) == len(pids) {
			return false, fmt.Sprint("none of ", pids, " is ready: ", err)
		}
		for _, pid := range rest {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			e.Logf("a second server of %s waited for the locks of the first", node)
		}
		return len(rest) == 0, fmt.Sprint(pids)
	})
}
