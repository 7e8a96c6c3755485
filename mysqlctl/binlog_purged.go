// This file finds MariaDB's purged transactions in the head of its oldest binary log.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// purgedSet finds the purged transactions of a server that has no variable for them. They are the GTIDs
// that precede its oldest binary log.
type purgedSet struct {
	files *Files
	conn  *Connections

	mu   sync.Mutex
	from fs.FileInfo // the file from which set was read; RESET MASTER creates another with the same name
	set  gtid.Set
}

// orLast is like read, but after an error it returns the last known set.
func (p *purgedSet) orLast(ctx context.Context, fl flavor.Flavor, reported gtid.Set) gtid.Set {
	set, err := p.read(ctx, fl, reported)
	if err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.set
	}
	return set
}

// read returns the purged transactions: those that the server has reported, if it can report them.
func (p *purgedSet) read(ctx context.Context, fl flavor.Flavor, reported gtid.Set) (gtid.Set, error) {
	if fl.Has(flavor.ReportsPurged) {
		return reported, nil
	}
	files, err := p.files.binlogFiles()
	for _, name := range files {
		var set gtid.Set
		if set, err = p.before(ctx, fl, name); !errors.Is(err, fs.ErrNotExist) { // the file may just have been purged
			return set, err
		}
	}
	return gtid.Set{}, errors.Join(errors.New("find the purged transactions: no binary log"), err)
}

// before returns the GTIDs that precede a binary log.
func (p *purgedSet) before(ctx context.Context, fl flavor.Flavor, name string) (gtid.Set, error) {
	info, err := os.Stat(name)
	if err != nil {
		return gtid.Set{}, err
	}
	p.mu.Lock()
	from, set := p.from, p.set
	p.mu.Unlock()
	if from != nil && from.Name() == info.Name() && from.Size() == info.Size() && from.ModTime().Equal(info.ModTime()) {
		return set, nil
	}
	if set, err = p.readHead(ctx, fl, name); err != nil {
		return gtid.Set{}, fmt.Errorf("binary log %s: %w", info.Name(), err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.from, p.set = info, set
	return set, nil
}

func (p *purgedSet) readHead(ctx context.Context, fl flavor.Flavor, name string) (gtid.Set, error) {
	if binlog.IsEncrypted(name) {
		return previousGTIDs(ctx, fl, p.conn.read, filepath.Base(name))
	}
	f, err := os.Open(name)
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	head, err := binlog.ReadHead(f, false)
	return head.Before, err
}
