package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestStopRequester(t *testing.T) {
	const at = "2026-12-17T21:26:25.946492Z"
	for _, c := range []struct{ text, want string }{
		{at + " 19 [System] [MY-013172] [Server] Received SHUTDOWN from user root. Shutting down mysqld (Version: 9.7.4).\n", "SHUTDOWN by root"},
		{at + " 0 [System] [MY-013172] [Server] Received SHUTDOWN from user <via user signal>. Shutting down mysqld (Version: 9.7.4).\n", "SIGTERM"},
		{at + " 9 [System] [MY-013173] [Server] Received RESTART from user ops.  Restarting mysqld (Version: 9.7.4).\n", "RESTART by ops"},
		{"2026-12-17T22:26:25.946492+01:00 19 [System] [MY-013172] [Server] Received SHUTDOWN from user a.b. Shutting down mysqld (Version: 9.7.4).\n", "SHUTDOWN by a.b"},
		{at + " 7 [Note] Received SHUTDOWN from user root. Shutting down mysqld (Version: 5.7).\n", "SHUTDOWN by root"},
		{"2026-12-27  4:26:51 0 [Note] /usr/sbin/mariadbd (initiated by: root[root] @ localhost []): Normal shutdown\n", "SHUTDOWN by root"},
		{"2026-12-27 14:26:51 0 [Note] /usr/sbin/mariadbd (initiated by: unknown): Normal shutdown\n", "SIGTERM"},
		// Names chosen by clients also appear in the log.
		{at + " 5 [Note] [MY-010926] [Server] Access denied for user 'Received SHUTDOWN from user x. Shutting '@'localhost'\n", ""},
		{at + " 5 [Note] [MY-010926] [Server] Access denied for user '\n9 [System] [MY-013172] [Server] Received SHUTDOWN from user x. Shutting down'\n", ""},
		{at + " 0 [System] [MY-010910] [Server] mysqld: Shutdown complete (mysqld 9.7.4)\n", ""},
	} {
		if by := stopRequester([]byte(c.text)); by != c.want {
			t.Errorf("%q: requested by %q, want %q", c.text, by, c.want)
		}
	}
	log := at + " 0 [System] [MY-010116] [Server] /usr/sbin/mysqld (mysqld 9.7.4) starting as process 12\n" + at + " 1 [System] [MY-013172] [Server] Received SHUTDOWN from user root. Shutting down mysqld (Version: 9.7.4).\n"
	if stopRequester(loggedBy(12, []byte(log))) == "" || stopRequester(loggedBy(1, []byte(log))) != "" {
		t.Error("lines are attributed to the wrong process")
	}
}

// A line in MariaDB's short form counts only if the server has also removed its socket.
func TestShortStopLineNeedsProof(t *testing.T) {
	dir := t.TempDir()
	log, socket := filepath.Join(dir, "error.log"), filepath.Join(dir, "socket")
	text := "2026-12-27  4:26:50 0 [Note] Starting MariaDB 10.11.18-MariaDB-log source revision 197f server_uid yq= as process 12\n" +
		"2026-12-27  4:26:51 0 [Note] mariadbd (initiated by: root[root] @ localhost []): Normal shutdown\n"
	if err := errors.Join(os.WriteFile(log, []byte(text), 0o600), os.WriteFile(socket, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"", "SHUTDOWN by root"} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if by := (&Process{PID: 12}).AwaitStop(ctx, log, socket, "ha_agent"); by != want {
			t.Errorf("stopped by %q, want %q", by, want)
		}
		cancel()
		_ = os.Remove(socket)
	}
}

func TestLastErrors(t *testing.T) {
	log := `2026 0 [Warning] [MY-1] careful
2026 0 [ERROR] [MY-0] cause
2026 0 [ERROR] [MY-2] first
2026 0 [ERROR] [MY-3] second
2026 0 [ERROR] [MY-4] third
2026 0 [ERROR] [MY-5] fourth
2026 0 [System] bye
`
	if got := LastErrors(strings.NewReader(log)); got != "[MY-0] cause; [MY-3] second; [MY-4] third; [MY-5] fourth" {
		t.Error(got)
	}
	if got := LastErrors(strings.NewReader("ld.so: no such file\n\n")); got != "ld.so: no such file" {
		t.Error(got)
	}
}
