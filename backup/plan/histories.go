// This file assigns the backups and archives to histories, and chooses the history that a request is about.

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/internal/schedule"
	"ha/mysqlctl/gtid"
)

// branch is a history with what the stores have of it.
type branch struct {
	history.History
	backups  []*Backup // newest first
	archives []*archive.Index
	// doubtful are archives of earlier releases that may belong to this history or to another.
	doubtful []*archive.Index
	seen     time.Time  // the last sign of life
	archived gtid.Set   // what its cluster claims to have archived
	ended    string     // see Cluster.Ended
	forks    []gtid.Set // the transactions with which other histories left it
}

// tree has all histories of some contents, oldest first.
type tree struct {
	*Contents
	branches []*branch
}

func newTree(c *Contents) *tree {
	t := &tree{Contents: c}
	for _, k := range c.Clusters {
		if b := t.add(k.Line); b != nil {
			if k.Seen.After(b.seen) {
				b.ended = k.Ended
			}
			b.seen, b.archived = later(b.seen, k.Seen), b.archived.Union(k.Archived)
		}
	}
	for i := range c.Archives {
		t.add(c.Archives[i].Line)
	}
	for i := range c.Backups {
		t.add(c.Backups[i].Line)
	}
	t.sort()
	for i := range c.Backups {
		k := &c.Backups[i]
		b := t.of(k)
		b.backups, b.seen = append(b.backups, k), later(b.seen, k.Began)
	}
	for _, b := range t.branches {
		slices.SortStableFunc(b.backups, newestFirst)
		if parent := t.find(b.Parent); parent != nil {
			parent.forks = append(parent.forks, b.Fork)
		}
	}
	for i := range c.Archives {
		t.addArchive(&c.Archives[i])
	}
	return t
}

// sort orders the histories by their beginning, and each after its parent even if a clock was wrong.
func (t *tree) sort() {
	began, depth := map[*branch]time.Time{}, map[*branch]int{}
	for _, b := range t.branches {
		for _, a := range t.line(b) {
			began[b], depth[b] = later(began[b], a.Began), depth[b]+1
		}
	}
	slices.SortFunc(t.branches, func(a, b *branch) int {
		return cmp.Or(began[a].Compare(began[b]), cmp.Compare(depth[a], depth[b]), cmp.Compare(a.ID, b.ID))
	})
}

func newestFirst(a, b *Backup) int {
	x, y := schedule.Backup{Set: a.Set, At: a.Copied}, schedule.Backup{Set: b.Set, At: b.Copied}
	switch {
	case schedule.Earlier(y, x):
		return -1
	case schedule.Earlier(x, y):
		return 1
	}
	return 0
}

// add adds the histories of a line, and returns the last.
func (t *tree) add(line history.Line) (b *branch) {
	for _, h := range line {
		if b = t.find(h.ID); b == nil {
			b = &branch{}
			t.branches = append(t.branches, b)
		}
		if b.Parent == "" { // a piece's header names a history without its origin
			b.History, b.seen = h, later(b.seen, h.Began)
		}
	}
	return b
}

func (t *tree) find(id string) *branch { return t.newest(func(b *branch) bool { return b.ID == id }) }

func (t *tree) newestOf(cluster string) *branch {
	return t.newest(func(b *branch) bool { return b.Cluster == cluster })
}

func (t *tree) newest(is func(*branch) bool) *branch {
	for _, b := range slices.Backward(t.branches) {
		if is(b) {
			return b
		}
	}
	return nil
}

// of returns a backup's history. One that names none belongs to the history that its cluster had at the time.
func (t *tree) of(k *Backup) *branch {
	if len(k.Line) > 0 {
		return t.find(k.Line.Current().ID)
	}
	b := t.newest(func(b *branch) bool { return b.Cluster == k.Cluster && !b.Began.After(k.Began) })
	if b == nil {
		b = t.add(history.Line{history.First(k.Cluster)})
		t.sort()
	}
	return b
}

func (t *tree) addArchive(x *archive.Index) {
	owners, certain := t.ownersOf(x)
	for _, b := range owners {
		if !certain {
			b.doubtful = append(b.doubtful, x)
			continue
		}
		b.archives, b.seen = append(b.archives, x), later(b.seen, lastSign(x))
	}
}

func lastSign(x *archive.Index) time.Time { return later(x.End().Last, x.Complete.Until) }

// ownersOf returns the histories that an archive may belong to. For one that names none, these are the histories of its
// time whose backups fit its GTIDs best.
func (t *tree) ownersOf(x *archive.Index) (owners []*branch, certain bool) {
	if len(x.Line) > 0 {
		return []*branch{t.find(x.Line.Current().ID)}, true
	}
	first := slices.IndexFunc(x.Logs, func(l archive.Log) bool { return l.Damage == "" })
	if first < 0 {
		return t.branches, len(t.branches) == 1
	}
	begin, end := x.Logs[first].Before, x.End().After
	existed := slices.DeleteFunc(slices.Clone(t.branches), func(b *branch) bool { return b.Began.After(lastSign(x)) })
	fitting := func(fit func(*Backup) bool) []*branch {
		return slices.DeleteFunc(slices.Clone(existed), func(b *branch) bool {
			return !slices.ContainsFunc(b.backups, func(k *Backup) bool { return !k.Set.IsEmpty() && fit(k) })
		})
	}
	if owners = fitting(func(k *Backup) bool { return len(k.Line) == 0 && within(begin, k.Set) && within(k.Set, end) }); len(owners) > 0 {
		return owners, len(owners) == 1
	}
	// GTIDs may fit by chance, and a history without backups cannot be ruled out.
	if owners = fitting(func(k *Backup) bool { return within(k.Set, end) || within(end, k.Set) }); len(owners) > 0 {
		return owners, len(owners) == 1 && len(fitting(func(*Backup) bool { return true })) == len(existed)
	}
	return fitting(func(k *Backup) bool { return !k.Set.Intersect(end).IsEmpty() }), false
}

// line returns a history and its known ancestors, oldest first.
func (t *tree) line(b *branch) (out []*branch) {
	for ; b != nil && !slices.Contains(out, b); b = t.find(b.Parent) {
		out = append(out, b)
	}
	slices.Reverse(out)
	return out
}

func lineOf(branches []*branch) (line history.Line) {
	for _, b := range branches {
		line = append(line, b.History)
	}
	return line
}

// tips returns the newest history of each cluster that has something to restore and no successor.
func (t *tree) tips() (out []*branch) {
	for _, b := range t.branches {
		restorable := slices.ContainsFunc(t.line(b), func(a *branch) bool { return len(a.backups) > 0 })
		succeeded := slices.ContainsFunc(t.branches, func(next *branch) bool { return t.succeeds(next, b) })
		if b == t.newestOf(b.Cluster) && (restorable || len(b.archives) > 0) && !succeeded {
			out = append(out, b)
		}
	}
	return out
}

// outlivedBy is how much longer than a returned original a replacement must have lived to count as its successor.
const outlivedBy = time.Hour

// succeeds reports whether next took the place of the cluster whose newest history is b: as its replacement, or as a
// restore of the same data that began when that cluster had ended.
func (t *tree) succeeds(next, b *branch) bool {
	if next.Cluster == b.Cluster {
		return false
	}
	if next.Owns(b.Cluster) { // unless the original came back, and was not clearly the one that was given up
		return next.Cause == history.Restore && !b.seen.After(next.Began) || t.newestOf(next.Cluster).seen.Sub(b.seen) > outlivedBy
	}
	return next.Cause == history.Restore && !next.Beside && next.Began.After(b.seen) && t.line(next)[0] == t.line(b)[0]
}

// choose returns the history with the given ID, the newest of the cluster with that ID, or else the only candidate.
func (t *tree) choose(id string) (*branch, error) {
	if id != "" {
		if b := cmp.Or(t.find(id), t.newestOf(id)); b != nil {
			return b, nil
		}
		return nil, coded.Refused(coded.CodeNoBackup, "there is no backup of the cluster or history %s%s", id, choices(t.branches)).
			WithHint("`ha backup list` shows the backups")
	}
	switch tips := t.tips(); len(tips) {
	case 0:
		return nil, cmp.Or(t.Unread, error(coded.Refused(coded.CodeNoBackup, "there is no complete backup")))
	case 1:
		return tips[0], nil
	default:
		return nil, coded.Refused(coded.CodeNoBackup, "there are backups of %d clusters, and ha does not guess which one is meant%s", len(tips), choices(tips)).
			WithHint("add one of these flags; `ha backup list` shows the sizes and the restorable ranges")
	}
}

// checkNotACopy refuses to replace a copy that nobody has named. It may be a staging cluster that outlived its original.
func (t *tree) checkNotACopy(tip *branch) error {
	for _, b := range slices.Backward(t.line(tip)) {
		if b.Cluster != tip.Cluster && len(b.backups) > 0 && len(tip.Replaces) == 0 {
			return coded.Refused(coded.CodeNoBackup,
				"the newest cluster in the store, %s, was restored without --replace, and ha does not guess whether it or its original is to be replaced%s",
				tip.Cluster, choices([]*branch{t.newestOf(b.Cluster), tip})).WithHint("add one of these flags")
		}
	}
	return nil
}

// choices lists histories below a refusal, the most recently active first.
func choices(branches []*branch) string {
	if len(branches) == 0 {
		return ""
	}
	branches = slices.SortedStableFunc(slices.Values(branches), func(a, b *branch) int { return a.seen.Compare(b.seen) })
	var text strings.Builder
	text.WriteString("; the choices are, newest first:")
	for _, b := range slices.Backward(branches) {
		fmt.Fprintf(&text, "\n  --history %s  last active at %s", b.ID, stamp(b.seen))
		if n := len(b.backups); n > 0 {
			fmt.Fprintf(&text, ", backups since %s", stamp(b.backups[n-1].Began))
		}
		if b.Origin() != "" {
			text.WriteString(", " + b.Origin())
		}
	}
	return text.String()
}

// Related returns the IDs of a cluster, of those that it has replaced, and of those that have replaced it. If B has
// replaced A, and A's backup is restored once more, the new cluster replaces both A and B.
func Related(c *Contents, cluster string) []string {
	out := []string{cluster}
	for _, b := range newTree(c).branches {
		if b.Owns(cluster) {
			out = append(append(out, b.Cluster), b.Replaces...)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// LastSeen returns the last sign of life of any of the clusters.
func LastSeen(c *Contents, clusters []string) (seen time.Time) {
	for _, b := range newTree(c).branches {
		if slices.Contains(clusters, b.Cluster) {
			seen = later(seen, b.seen)
		}
	}
	return seen
}

// Searchable returns the archives that have the transactions of a history, newest first, each with the transactions
// that belong to that history. An empty set means all.
func Searchable(c *Contents, id string) (out []Step, err error) {
	t := newTree(c)
	if len(c.Backups) == 0 && !slices.ContainsFunc(c.Archives, func(x archive.Index) bool { return len(x.Line) > 0 }) {
		for _, x := range c.Archives { // of an earlier release, and nothing tells whose they are
			out = append(out, Step{Archive: x.Where})
		}
		return out, nil
	}
	tip, err := t.choose(id)
	if err != nil {
		return nil, err
	}
	for _, leg := range slices.Backward(routeOf(t.line(tip))) {
		for _, x := range slices.SortedStableFunc(slices.Values(leg.archives), func(a, b *archive.Index) int { return b.End().Last.Compare(a.End().Last) }) {
			if len(x.Logs) > 0 {
				out = append(out, Step{Archive: x.Where, Within: leg.limit})
			}
		}
	}
	return out, nil
}
