// This file follows chains of incremental backups: it chooses the base of the next backup, and finds what may be
// deleted.

package backup

import (
	"slices"
	"strings"
	"time"

	"ha/internal/crypt"
	"ha/xtra"
)

// An incremental backup needs its base, the base of that, and so on, down to a full backup. These form its chain.

func byName(all []Stored) map[string]*Stored {
	index := make(map[string]*Stored, len(all))
	for i := range all {
		index[all[i].Name] = &all[i]
	}
	return index
}

// basesOf returns the names of the backups that b needs, newest first. Only the last may be missing from the index.
func basesOf(b *Stored, index map[string]*Stored) (names []string) {
	for b != nil && b.Base() != "" && !slices.Contains(names, b.Base()) {
		names = append(names, b.Base())
		b = index[b.Base()]
	}
	return names
}

// CheckChains marks each incremental backup as broken that needs a missing, damaged or replaced backup. A Store calls it on its list.
func CheckChains(all []Stored) {
	index := byName(slices.Clone(all)) // a copy, so that the reason names the backup that has the damage itself
	for i := range all {
		b := &all[i]
		if b.State != xtra.BackupWhole {
			continue
		}
		increment := b
		for _, name := range basesOf(b, index) {
			switch base := index[name]; {
			case base == nil || base.State == xtra.BackupPartial:
				b.State, b.Why = xtra.BackupBroken, "it needs the backup "+name+", which is missing"
			case base.State != xtra.BackupWhole || base.Packed == nil:
				b.State, b.Why = xtra.BackupBroken, "it needs the backup "+name+", which is damaged"
				if base.Why != "" {
					b.Why += ": " + base.Why
				}
			case !increment.Packed.BuildsOn(base.Packed):
				b.State, b.Why = xtra.BackupBroken, "it needs the backup "+name+", which another backup of that name has replaced"
			}
			increment = index[name]
		}
	}
}

// WithBases returns the chosen backups and those in all that they need. Each comes after its base.
func WithBases(chosen, all []Stored) (out []Stored) {
	index, seen := byName(all), map[string]bool{}
	for _, b := range chosen {
		for _, name := range slices.Backward(append([]string{b.Name}, basesOf(&b, index)...)) {
			if member := index[name]; member != nil && !seen[name] {
				seen[name], out = true, append(out, *member)
			}
		}
	}
	return out
}

// deletable returns those of the unwanted backups that no other backup in all needs. Each comes before its base,
// so every backup that an interrupted deletion leaves can be restored.
func deletable(all []Stored, unwanted func(*Stored) bool) []Stored {
	kept := WithBases(slices.DeleteFunc(slices.Clone(all), func(b Stored) bool { return unwanted(&b) }), all)
	needed := byName(kept)
	out := slices.DeleteFunc(WithBases(all, all), func(b Stored) bool { return needed[b.Name] != nil })
	slices.Reverse(out)
	return out
}

// Base returns the backup on which the cluster's next incremental backup can build, or nil and the reason why the
// backup must be full. fullEvery, unless 0, limits the age of the chain's full backup.
func Base(all []Stored, cluster string, to crypt.Recipients, fullEvery time.Duration) (base *Stored, whyNot string) {
	for i := range all {
		b := &all[i]
		own := b.Cluster == cluster && b.Name == b.Manifest.Name || b.Cluster == "" && strings.Contains(b.Name, "-"+cluster)
		if own && b.State != xtra.BackupPartial && (base == nil || b.Name > base.Name) {
			base = b
		}
	}
	switch {
	case base == nil:
		return nil, "there is no earlier backup"
	case base.State != xtra.BackupWhole:
		return nil, "the last backup, " + base.Name + ", is damaged"
	case base.Packed == nil:
		return nil, "the last backup, " + base.Name + ", is a plain data directory"
	case !to.Same(base.Packed.Recipients):
		return nil, "the recipients have changed"
	}
	if full := WithBases([]Stored{*base}, all)[0]; fullEvery > 0 && time.Since(full.Began).Abs() >= fullEvery-fullEvery/fullEarly {
		return nil, "the last full backup began at " + stamp(full.Began)
	}
	return base, ""
}

// fullEarly is the inverse of the share of backup.full_every by which a full backup may be early. Otherwise
// a weekly full backup would slip by a day whenever it is a second short of a week.
const fullEarly = 200
