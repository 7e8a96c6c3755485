// This file runs ha's commands on one host.

package restores

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/xtra"
)

// host is a directory with a ha.toml.
type host struct {
	*site
	name, home string
}

func (h host) config() string { return filepath.Join(h.home, "ha.toml") }

func (h host) ha(args ...string) string {
	h.Helper()
	return h.run(h.binary, append(args, "--config", h.config())...)
}

func (h host) decode(into any, args ...string) {
	h.Helper()
	h.must(json.Unmarshal([]byte(h.ha(append(args, "-o", "json")...)), into))
}

func (h host) refuses(code string, args ...string) {
	h.Helper()
	cmd := stage.Command(h.ctx(), h.binary, append(args, "--config", h.config())...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != coded.ExitRefused || !strings.Contains(string(out), code) {
		h.Fatalf("%v was not refused with %s: %v\n%s", args, code, err, out)
	}
}

func (h host) backupSettings() (s api.BackupSettings) {
	h.Helper()
	h.decode(&s, "backup", "config")
	return s
}

// listing is what `ha backup list` says about one store.
type listing struct {
	Backups   []backup.Entry    `json:"backups"`
	Histories []plan.Restorable `json:"histories"`
}

// list describes the host's last store, which is the bucket if it has one.
func (h host) list() listing {
	h.Helper()
	var out map[string][]listing
	h.decode(&out, "backup", "list")
	return out["places"][len(out["places"])-1]
}

// chosen returns the history that a restore follows by default.
func (l listing) chosen() plan.Restorable {
	return l.find(func(h plan.Restorable) bool { return h.Chosen })
}

func (l listing) find(is func(plan.Restorable) bool) plan.Restorable {
	if i := slices.IndexFunc(l.Histories, is); i >= 0 {
		return l.Histories[i]
	}
	return plan.Restorable{}
}

// backupsOf returns the names of a cluster's whole backups, oldest first.
func (l listing) backupsOf(cluster string) (names []string) {
	for _, b := range l.Backups {
		if b.Cluster == cluster && b.State == string(xtra.BackupWhole) {
			names = append(names, b.Name)
		}
	}
	return names
}

// covers reports whether one range includes the whole period.
func covers(ranges plan.Ranges, from, to time.Time) bool {
	return slices.ContainsFunc(ranges, func(r archive.Span) bool { return !from.Before(r.From) && !to.After(r.To) })
}

func (h host) listsOneRange(from, to time.Time) {
	h.Helper()
	if ranges := h.list().chosen().Ranges; len(ranges) != 1 || !covers(ranges, from, to) {
		h.Fatalf("%s lists %s, want one range that includes %s to %s", h.name, ranges, stamp(from), stamp(to))
	}
}

var rescueSocket = regexp.MustCompile(` -S (\S+)`)

// restores restores a moment to a temporary server, and compares its rows with the model.
func (h host) restores(want model, at time.Time, flags ...string) {
	h.Helper()
	ctx, stop := context.WithCancel(h.ctx())
	defer stop()
	cmd := stage.Command(ctx, h.binary, append([]string{"restore", "--rescue", "--config", h.config(), "--until", stamp(at)}, flags...)...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, time.Minute
	out, err := cmd.StdoutPipe()
	h.must(err)
	cmd.Stderr = cmd.Stdout
	h.must(cmd.Start())
	defer func() {
		stop()
		_ = cmd.Wait() // reports the interruption
	}()
	var printed strings.Builder
	err = errors.New("no server was started")
	for lines := bufio.NewScanner(out); lines.Scan(); {
		fmt.Fprintln(&printed, lines.Text())
		if socket := rescueSocket.FindStringSubmatch(lines.Text()); socket != nil {
			rows := h.rowsAt(socket[1])
			h.step("restored %d rows of %s %v", len(rows), stamp(at), flags)
			err = want.compare(rows, at)
			break
		}
	}
	if err != nil {
		h.Fatalf("restore to %s %v: %v\n%s\n%s", stamp(at), flags, err, &printed, h.ha("backup", "list"))
	}
}
