package backup

import (
	"strings"
	"testing"
	"time"

	"ha/internal/crypt"
	"ha/xtra"
)

// chainOf returns packed backups of the cluster "c", one a day up to today. "3<2" is the backup 3 with the base 2.
// A final "!" makes a backup broken.
func chainOf(text string) (all []Stored) {
	fields := strings.Fields(text)
	for i, field := range fields {
		field, broken := strings.CutSuffix(field, "!")
		name, base, _ := strings.Cut(field, "<")
		m := xtra.Manifest{Name: name, Cluster: "c", Began: time.Now().AddDate(0, 0, i+1-len(fields)), Packed: &xtra.Packed{Base: base}}
		all = append(all, Stored{Backup: xtra.Backup{Name: name, State: xtra.BackupWhole, Manifest: m}})
		if broken {
			all[i].State = xtra.BackupBroken
		}
	}
	CheckChains(all)
	return all
}

func TestBrokenBaseBreaksItsIncrements(t *testing.T) {
	for have, want := range map[string]string{
		"1 2<1 3<2":      "1 2 3",
		"1 3<2 4<3 5":    "1 5",
		"1 2<1! 3<2 4<1": "1 4",
		"1! 2<1 3<2":     "",
	} {
		if got := names(Own(chainOf(have), "c")); got != want {
			t.Errorf("of %q, %q are whole, want %q", have, got, want)
		}
	}
}

func TestBasesOutliveTheirIncrements(t *testing.T) {
	for _, c := range []struct{ have, unwanted, want string }{
		{"1 2<1 3<2", "1 2", ""},
		{"1 2<1 3<2 4 5<4", "1 2 3 4", "3 2 1"},
		{"1 2<1 3<1", "1 2", "2"},
		{"1 2<1! 3", "1", ""},
		{"3<2 2<1 1 4", "1 2 3", "3 2 1"},
	} {
		got := deletable(chainOf(c.have), func(b *Stored) bool { return strings.Contains(c.unwanted, b.Name) })
		if names(got) != c.want {
			t.Errorf("%+v: deleted %q", c, names(got))
		}
	}
}

func TestBaseOfTheNextBackup(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		have      string
		to        crypt.Recipients
		fullEvery time.Duration
		want      string
	}{
		{"", nil, 0, "no earlier backup"},
		{"1 2<1 3<2", nil, 0, "3"},
		{"1 2<1 3<2", nil, 3 * day, "3"},
		{"1 2<1 3<2", nil, 2*day + time.Minute, "the last full backup began"},
		{"1 2<1!", nil, 0, "is damaged"},
		{"1 3<2", nil, 0, "is damaged"},
		{"1", crypt.Recipients{"age1new"}, 0, "recipients have changed"},
	} {
		base, got := Base(chainOf(c.have), "c", c.to, c.fullEvery)
		if base != nil && base.Name != c.want || base == nil && (len(c.want) == 1 || !strings.Contains(got, c.want)) {
			t.Errorf("%+v: base %v, reason %q", c, base, got)
		}
	}
}

func TestReplacedBaseBreaksItsIncrements(t *testing.T) {
	for recorded, want := range map[string]string{"own": "1 2 3", "": "1 2 3", "other": "1"} {
		all := chainOf("1 2<1 3<2")
		all[0].Packed.SumsSHA256, all[1].Packed.BaseSums = "own", recorded
		CheckChains(all)
		if got := names(Own(all, "c")); got != want {
			t.Errorf("with the checksum %q, %q are whole, want %q", recorded, got, want)
		}
	}
}
