package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Position is the point in the donor's binary log up to which a copy contains transactions.
type Position struct {
	File   string
	Offset uint64
	// GTID is MySQL's executed set, or MariaDB's gtid_current_pos, which can lack the last transactions. It has no spaces.
	// It is empty if the donor has no GTIDs.
	GTID string
}

// parsePosition parses "file TAB offset [TAB gtids] NEWLINE". As in @@gtid_executed, a MySQL GTID set has
// one line per server UUID.
func parsePosition(text string) (Position, error) {
	fields := strings.SplitN(strings.TrimSpace(text), "\t", 3)
	if len(fields) < 2 || fields[0] == "" {
		return Position{}, fmt.Errorf("invalid binary log position: %q", text)
	}
	p := Position{File: fields[0]}
	var err error
	p.Offset, err = strconv.ParseUint(fields[1], 10, 64)
	if err != nil {
		return Position{}, fmt.Errorf("invalid binary log position: %q", text)
	}
	if len(fields) == 3 {
		p.GTID = strings.Join(strings.Fields(fields[2]), "")
	}
	return p, nil
}

// Position reads the binary log position that the tool saved in the copy in dir. It fails if the copy has none.
func (e Engine) Position(dir string) (Position, error) {
	text, err := readFirst(dir, e.positions)
	if err != nil {
		return Position{}, err
	}
	return parsePosition(text)
}

// checkPrepared verifies that the tool recorded the copy as prepared.
func (e Engine) checkPrepared(dir string) error {
	text, err := readFirst(dir, e.states)
	if err != nil {
		return err
	}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, "=")
		if strings.TrimSpace(name) != "backup_type" {
			continue
		}
		if state := strings.TrimSpace(value); state != e.prepared {
			return fmt.Errorf("the copy is %s, not %s, according to the backup_type in its checkpoints file", state, e.prepared)
		}
		return nil
	}
	return errors.New("the copy's checkpoints file has no backup_type")
}

// readFirst reads the first of these files that exists.
func readFirst(dir string, names []string) (string, error) {
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if !errors.Is(err, fs.ErrNotExist) {
			return string(text), err
		}
	}
	return "", fmt.Errorf("the copy has no %s", names[0])
}
