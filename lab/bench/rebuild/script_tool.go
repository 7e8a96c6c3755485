package main

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/mysqlctl/gtid"
)

// toolScript copies a server as MariaDB's manual describes, with ha's number of threads, and prints the copy's position.
const toolScript = `
mariadb-backup --no-defaults --backup --user=root --socket="$1" --stream=mbstream --parallel=4 --target-dir="$2.tmp" | mbstream -x --parallel=4 -C "$2"
mariadb-backup --prepare --use-memory=1G --target-dir="$2" >&2
cut -f3 "$2"/*_binlog_info
`

// byTool provisions a server by hand: mariadb-backup, mbstream, --prepare, a start and CHANGE MASTER. It returns
// the time from the start of the copy to zero lag. The stream goes through a pipe, without the network or TLS.
func (b *bench) byTool(ctx context.Context, s *bare.Server, donor, source string, primary *sql.DB) (time.Duration, error) {
	host, port, err := net.SplitHostPort(source)
	if err != nil {
		return 0, err
	}
	if err := os.MkdirAll(s.Data(), 0o700); err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", toolScript, "script", filepath.Join(b.st.NodeDir(donor), "mysqld.sock"), s.Data())
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(b.st.Mysqld)+":"+os.Getenv("PATH"))
	var log bytes.Buffer
	cmd.Stderr = &log
	began := time.Now()
	position, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("mariadb-backup: %w: %s", err, log.Bytes()[max(0, log.Len()-1000):])
	}
	if err := s.Start(ctx); err != nil {
		return 0, err
	}
	if err := s.Exec(ctx, fmt.Sprintf("SET GLOBAL gtid_slave_pos='%s'", bytes.TrimSpace(position)),
		fmt.Sprintf("CHANGE MASTER TO MASTER_HOST='%s', MASTER_PORT=%s, MASTER_USER='%s', MASTER_PASSWORD='%s', MASTER_USE_GTID=slave_pos",
			host, port, copyUser, copyPass),
		"START SLAVE"); err != nil {
		return 0, err
	}
	executed, err := load.Executed(ctx, primary)
	if err == nil { // the copy has no gtid_binlog_state, so only its position can be compared
		err = s.Exec(ctx, fmt.Sprintf("DO MASTER_GTID_WAIT('%s')", gtid.List(executed.Latest())))
	}
	return time.Since(began), err
}
