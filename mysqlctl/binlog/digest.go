// This file computes digests with which a MariaDB replica's binary log can be compared with its relay log.

package binlog

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// Digest identifies the rows or the statement of a transaction. Equal digests mean the same change. The same change can
// have different digests, for example if the servers log different row images.
type Digest [sha256.Size]byte

// Digests returns the digests of the complete transactions in wanted. The files are MariaDB's binary logs or relay logs,
// oldest first. If a GTID occurs twice, the last occurrence counts.
func Digests(files []string, wanted gtid.Set) (map[gtid.DomainGTID]Digest, error) {
	d := digester{wanted: wanted, sum: sha256.New(), found: map[gtid.DomainGTID]Digest{}}
	scan := relayScan{digests: &d}
	for _, name := range files {
		if err := scan.readFile(name); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
	}
	return d.found, nil
}

type digester struct {
	wanted  gtid.Set
	current *domainStart // the transaction that sum is for
	sum     hash.Hash
	found   map[gtid.DomainGTID]Digest
}

// add takes the next event of the transaction tx.
func (d *digester) add(r *binlogReader, tx *domainStart, e event, last bool) (err error) {
	if !d.wanted.Has(tx.id.Parts()) {
		return nil
	}
	if d.current != tx {
		d.current = tx
		d.sum.Reset()
	}
	standalone := tx.flags&flagStandalone != 0
	switch e.kind {
	case replication.QUERY_EVENT, replication.MARIADB_QUERY_COMPRESSED_EVENT:
		if standalone || !last { // the last event is otherwise a COMMIT
			err = d.addStatement(r, e)
		}
	case replication.XID_EVENT:
	default:
		if !precedesStatement(e.kind) {
			err = d.addRows(r, e)
		}
	}
	if last {
		d.found[tx.id] = Digest(d.sum.Sum(nil))
	}
	return err
}

// addedByReplica matches the words with which a replica makes DDL repeatable before it logs it.
var addedByReplica = regexp.MustCompile(`(?i)\s+(IF\s+EXISTS|OR\s+REPLACE)\b`)

func (d *digester) addStatement(r *binlogReader, e event) error {
	parsed, err := r.parse(e)
	if err != nil {
		return err
	}
	query, ok := parsed.(*replication.QueryEvent)
	if !ok {
		return fmt.Errorf("%w: the event at %d holds no statement", ErrUnreadable, e.off)
	}
	statement := addedByReplica.ReplaceAllString(string(query.Query), "")
	d.sum.Write([]byte(strings.TrimSpace(statement)))
	return nil
}

func (d *digester) addRows(r *binlogReader, e event) error {
	const tableIDAndFlags = 8 // these differ between servers
	end := e.end()
	if r.checksums {
		end -= checksumSize
	}
	d.sum.Write([]byte{byte(e.kind)})
	for off := e.off + headerSize + tableIDAndFlags; off < end; off += windowSize {
		part, err := r.at(off, int(min(windowSize, end-off)))
		if err != nil {
			return err
		}
		d.sum.Write(part)
	}
	return nil
}
