// This file finds out whether mysqld has run all of the user's init_file. mysqld skips the rest of the file after a
// failed statement and starts anyway, and MariaDB does not even log that.

package mysqlctl

import (
	"context"
	"errors"
	"os"

	"ha/internal/coded"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// These are the contents of the file that initResultOf names.
const (
	initPending    = "pending"
	initUnreadable = "unreadable"
)

// initResultOf names a file that exists from the start of mysqld until the user's init_file is known to have run.
func initResultOf(socket string) string { return socket + ".init-result" }

// writeInitResult creates that file. It follows no link, because mysqld's user can write to the directory.
func writeInitResult(socket, result string) error {
	f, err := os.OpenFile(initResultOf(socket), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(result)
	return errors.Join(err, f.Close())
}

// initFileProblems checks a server that has become ready.
func initFileProblems(ctx context.Context, p *conn.Pool, socket string) ([]Problem, error) {
	switch result, _ := os.ReadFile(initResultOf(socket)); string(result) {
	case initUnreadable:
		return []Problem{{coded.CodeInitFile, "init_file could not be read when mysqld started: see the agent's log"}}, nil
	case initPending:
		c, err := p.Get(ctx)
		if err != nil {
			return nil, err
		}
		done, err := flavor.InitDone(ctx, c.Read)
		p.Put(c, err == nil)
		if err != nil {
			return nil, err
		}
		if !done {
			return []Problem{{coded.CodeInitFile, "a statement of init_file failed when mysqld started, and the rest of the file was skipped"}}, nil
		}
		_ = os.Remove(initResultOf(socket))
	}
	return nil, nil
}

func (s *Connections) startProblems() []Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.initProblems
}
