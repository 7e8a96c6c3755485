package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/backup/objects"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

const (
	// maxPieces is the number of pieces of the open log file at which the newer ones are merged.
	maxPieces = 64
	// largePiece is the average size at which the pieces of a closed file are not worth uploading again as one.
	largePiece = 16 << 20
	// mergedFor is how long merged pieces are kept for the readers that have already listed them.
	mergedFor   = time.Hour
	listTimeout = 2 * time.Minute
)

// destination writes the pieces of one archive to a directory or a bucket. It remembers what is there, so that adding a
// piece needs no listing. One goroutine may call extend and putState while another one calls tidy.
type destination struct {
	*Stored
	source cutter
	// upstream, if set, has pieces that are copied as they are.
	upstream *destination

	state    []byte              // the state that was last written
	mergedAt map[piece]time.Time // when tidy first saw that a piece was merged

	lock   sync.Mutex
	loaded bool
	have   []piece         // the current pieces
	end    logstore.Extent // the position up to which the logs are stored
	last   header          // of the piece that ends there; Format is 0 if it is unknown
}

// load reads what the destination has, once.
func (d *destination) load(ctx context.Context) error {
	if _, _, loaded := d.position(); loaded {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	names, err := d.Names(ctx)
	if err != nil {
		return err
	}
	var have []piece
	var end logstore.Extent
	var last header
	for _, name := range names {
		if p, ok := parsePiece(name); ok {
			have, end = append(have, p), p.end()
		} else if d.upstream != nil && strings.HasSuffix(name, binlog.CompressedSuffix) { // an older release uploaded the whole file
			end = logstore.Extent{Number: Number(name) + 1}
		}
	}
	if end.Size > 0 {
		if last, err = readHeader(ctx, d.pieces, have[len(have)-1].name()); err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
	}
	d.lock.Lock()
	defer d.lock.Unlock()
	d.loaded = true
	d.have = have
	d.end = end
	d.last = last
	return nil
}

func (d *destination) position() (end logstore.Extent, last header, loaded bool) {
	d.lock.Lock()
	defer d.lock.Unlock()
	return d.end, d.last, d.loaded
}

func (d *destination) current() []piece {
	if d == nil {
		return nil
	}
	d.lock.Lock()
	defer d.lock.Unlock()
	return d.have
}

func (d *destination) added(p piece, h *header) {
	d.lock.Lock()
	defer d.lock.Unlock()
	d.have = current(append(slices.Clip(d.have), p))
	if d.end.Before(p.end()) {
		before := d.last.Last
		d.end, d.last = p.end(), *h
		if h.Last.IsZero() {
			d.last.Last = before
		}
	}
}

// extend stores the logs up to the position limit, oldest first, so that an interruption leaves no gap.
func (d *destination) extend(ctx context.Context, limit logstore.Extent) error {
	if err := d.load(ctx); err != nil {
		return err
	}
	for {
		end, last, _ := d.position()
		p, err := d.nextCut(ctx, end, limit)
		if err != nil {
			return err
		}
		var h header
		ready := d.upstream.current()
		switch i := slices.IndexFunc(ready, func(r piece) bool { return end.Before(r.end()) }); {
		case i >= 0 && !limit.Before(logstore.Extent{Number: ready[i].number}) && (p.size() == 0 || ready[i].number < p.number):
			p = ready[i]
			if h, err = copyPiece(ctx, d.upstream.pieces, d.pieces, p); errors.Is(err, fs.ErrNotExist) { // pruned meanwhile
				_, relisting := d.upstream.relist(ctx)
				err = errors.Join(err, relisting)
			}
		case p.size() == 0:
			return nil
		default:
			if last.Format == 0 { // the preceding GTID set is unknown, so replace the file's pieces
				p.from = 0
			}
			h, err = d.source.put(ctx, d.pieces, p, last.After)
		}
		if err != nil {
			return err
		}
		d.added(p, &h)
	}
}

// nextCut returns the first range of the source's files that lies between end and limit. It is empty if there is none.
func (d *destination) nextCut(ctx context.Context, end, limit logstore.Extent) (piece, error) {
	if !end.Before(limit) {
		return piece{}, nil
	}
	numbers, err := logstore.Files(string(d.source.dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return piece{}, err
	}
	for _, n := range numbers {
		if n < end.Number || n > limit.Number {
			continue
		}
		p := piece{number: n, to: limit.Size}
		if n == end.Number {
			p.from = end.Size
		}
		if n < limit.Number {
			p.to, err = d.source.size(ctx, n)
			if err != nil {
				return piece{}, err
			}
		}
		if p.size() > 0 {
			return p, nil
		}
	}
	return piece{}, nil
}

// putState writes the state if it has changed.
func (d *destination) putState(ctx context.Context, s state) error {
	d.lock.Lock()
	s.Line = d.source.line
	if len(d.have) > 0 {
		s.Last, s.After = d.have[len(d.have)-1].name(), d.last.After
	}
	d.lock.Unlock()
	text, err := json.Marshal(s)
	if err != nil || bytes.Equal(text, d.state) || s.Last == "" && s.Complete.Until.IsZero() && len(s.Unlogged) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := objects.Write(ctx, d.pieces, stateFile, text); err != nil {
		return err
	}
	d.state = text
	return nil
}

// relist notices which pieces were pruned or lost, and returns all pieces, including the merged ones.
func (d *destination) relist(ctx context.Context) ([]piece, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	known := map[piece]bool{}
	for _, p := range d.current() {
		known[p] = true
	}
	all, err := listPieces(ctx, d.pieces)
	if err != nil {
		return nil, err
	}
	d.lock.Lock()
	defer d.lock.Unlock()
	added := slices.DeleteFunc(slices.Clone(d.have), func(p piece) bool { return known[p] })
	d.have = current(slices.Concat(all, added))
	if n := len(d.have); n > 0 && d.end.Size > 0 && d.have[n-1].end().Before(d.end) || n == 0 && d.end.Size > 0 {
		d.loaded = false // the newest pieces are lost, so store them again
	}
	return all, nil
}

// tidy merges small pieces. A merged piece is stored before the pieces that it replaces are deleted.
func (d *destination) tidy(ctx context.Context, now time.Time) error {
	all, err := d.relist(ctx)
	if err != nil {
		return err
	}
	have := d.current()
	if len(have) == 0 {
		return nil
	}
	err = errors.Join(d.copyMerged(ctx, have), d.merge(ctx, have))
	since := map[piece]time.Time{}
	kept := map[piece]bool{}
	for _, p := range have {
		kept[p] = true
	}
	for _, p := range all {
		at, seen := d.mergedAt[p]
		switch {
		case kept[p]:
		case !seen:
			since[p] = now
		case now.Sub(at) < mergedFor || d.delete(ctx, p) != nil:
			since[p] = at
		}
	}
	d.mergedAt = since
	return err
}

func (d *destination) delete(ctx context.Context, p piece) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return d.pieces.Delete(ctx, p.name())
}

// copyMerged copies the pieces that upstream has merged, and those that are lost here.
func (d *destination) copyMerged(ctx context.Context, have []piece) error {
	for _, p := range d.upstream.current() {
		if p.number < have[0].number || have[len(have)-1].end().Before(p.end()) || slices.ContainsFunc(have, func(h piece) bool { return h.covers(p) }) {
			continue
		}
		h, err := copyPiece(ctx, d.upstream.pieces, d.pieces, p)
		if err != nil {
			return err
		}
		d.added(p, &h)
	}
	return nil
}

// merge cuts larger pieces from the source's files, which needs no private key.
func (d *destination) merge(ctx context.Context, have []piece) error {
	for len(have) > 0 {
		n := 1
		for n < len(have) && have[n].number == have[0].number {
			n++
		}
		file := have[:n]
		have = have[n:]
		p, closed, last := toMerge(file, len(have) > 0), len(have) > 0, file[n-1]
		size, err := d.source.size(ctx, last.number)
		if err == nil && closed && last.to < size { // the file's last piece is lost
			p = piece{last.number, 0, size}
		}
		if p.size() == 0 || err != nil || size < p.to { // nothing to merge, or the source no longer has these bytes
			continue
		}
		var before gtid.Set
		if i := slices.IndexFunc(file, func(f piece) bool { return f.from == p.from }); p.from > 0 {
			first, err := readHeader(ctx, d.pieces, file[i].name())
			if before = first.Before; err != nil {
				p.from = 0
			}
		}
		h, err := d.source.put(ctx, d.pieces, p, before)
		if err != nil {
			return err
		}
		d.added(p, &h)
	}
	return nil
}

// toMerge returns the range that should replace some pieces of one file, or an empty range. In an open file, a piece
// is merged only with at least as many newer bytes, which limits how often a byte is stored again.
func toMerge(file []piece, closed bool) piece {
	whole := piece{file[0].number, 0, file[len(file)-1].to}
	for i := 1; i < len(file); i++ {
		if file[i].from > file[i-1].to { // a piece is lost
			return whole
		}
	}
	if closed && len(file) > 1 && whole.size()/int64(len(file)) < largePiece {
		return whole
	}
	if len(file) < maxPieces {
		return piece{}
	}
	for _, p := range file {
		if p.size() <= whole.to-p.to {
			return piece{p.number, p.from, whole.to}
		}
	}
	return whole
}
