package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/backup/archive"
	"ha/backup/plan"
)

// listedStore is the output of `ha backup list` for one store.
type listedStore struct {
	Place string `json:"place"`
	// From, To and Except are the restorable ranges of the chosen history.
	From      time.Time         `json:"from,omitzero"`
	To        time.Time         `json:"to,omitzero"`
	Except    []archive.Span    `json:"except,omitempty"`
	Backups   []backup.Entry    `json:"backups"`
	Histories []plan.Restorable `json:"histories,omitempty"`
}

// listStores lists the backups in the configured stores or in a bucket, with the restorable ranges.
func listStores(c *cli.Context) error {
	cfg, err := hostConfig(c)
	if err != nil {
		return err
	}
	setup := findBackups(c, &cfg)
	from, err := setup.locations(c.Args().First())
	if err != nil {
		return err
	}
	if len(from.Stores) == 0 {
		return setup.noStore("ha backup list", "DIR")
	}
	all, listed := from.Read(c.Context), []listedStore{}
	var texts []string
	for _, store := range from.Stores {
		in := all.In(store)
		if all.Unread != nil && len(in.Stored) == 0 {
			continue
		}
		s := listedStore{Place: store.String(), Backups: backup.Entries(in.Stored), Histories: plan.Histories(&in.Contents, setup.cluster())}
		s.setRanges()
		listed = append(listed, s)
		texts = append(texts, fmt.Sprintf("%s\n\n%s\n%s", s.Place, renderBackups(s.Backups), restorableText(in, s.Histories)))
	}
	return cmp.Or(all.Unread, printResult(c, map[string][]listedStore{"places": listed}, strings.Join(texts, "\n")))
}

func (s *listedStore) setRanges() {
	i := slices.IndexFunc(s.Histories, func(h plan.Restorable) bool { return h.Chosen })
	if i < 0 {
		return
	}
	for _, r := range s.Histories[i].Ranges {
		if !s.To.IsZero() {
			s.Except = append(s.Except, archive.Span{From: s.To, To: r.From})
		}
		s.From, s.To = cmp.Or(s.From, r.From), r.To
	}
}

// restorableText describes what can be restored from each history.
func restorableText(c *backup.Catalog, histories []plan.Restorable) string {
	var b strings.Builder
	own := c.Stored
	onNewHost, _ := plan.Restore(&c.Contents, plan.Request{Fallback: true}) // empty if a new host has to choose
	for _, h := range histories {
		indent, flag := "", ""
		if len(histories) > 1 {
			indent = "  "
			fmt.Fprintf(&b, "history %s, %s:\n", h.ID, cmp.Or(h.Origin(), "the first of its cluster"))
		}
		if h.Chosen {
			own = backup.Own(c.Stored, h.Cluster)
		}
		if !h.Chosen || h.Cluster != onNewHost.Cluster {
			flag = " --history " + h.ID
		}
		switch {
		case len(h.Ranges) > 0:
			fmt.Fprintf(&b, "%s%s can be restored: ha restore%s --until TIME\n", indent, h.Ranges, flag)
		case plan.Idle(&c.Contents, h.ID):
			fmt.Fprintf(&b, "%sthe newest backup has every transaction archived so far: ha restore%s\n", indent, flag)
		case len(c.Archives) == 0:
			b.WriteString(indent + "only the backups themselves can be restored: no binary logs have been archived so far\n")
		default:
			b.WriteString(indent + "only the backups themselves can be restored: the archive has no binary logs that can be replayed on top of a backup\n")
		}
		if _, why := plan.RecoveryPoint(&c.Contents, h.ID); why != "" && h.Chosen {
			b.WriteString(indent + "no later time can be restored until the next backup: " + why + "\n")
		}
		if why := plan.Misdated(&c.Contents, h.ID); why != "" && h.Chosen {
			b.WriteString(indent + "until the next backup, later moments can be restored only by GTID: " + why + "\n")
		}
	}
	if last := backup.LastTested(own); last != nil {
		b.WriteString(last.Name + " was verified at " + last.LastTest.At.UTC().Format(time.RFC3339))
		if last.LastTest.ChecksumsOnly {
			b.WriteString(", by its checksums only: a restore test needs a mysqld and backup.identity_file")
		}
		b.WriteString("\n")
	}
	return b.String()
}
