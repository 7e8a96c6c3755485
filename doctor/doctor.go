// Package doctor looks at one host and its mysqld for what will hurt later. It starts
// nothing, and changes nothing unless it is asked to.
package doctor

import (
	"context"
	"path/filepath"
	"slices"

	"ha/api"
	"ha/coded"
	"ha/coded/codes"
	"ha/config"
	"ha/mysqlctl"
)

// Host is one host as the agent with a configuration finds it.
type Host struct {
	Root   string // "/" but in tests: where the files of the system begin
	Config *config.Config
	File   string // that Config was read from; "": none
	Mysqld mysqlctl.Config
	// Agent says that an agent with this configuration runs.
	Agent bool
	// Missing says which disk the configuration needs, and is not mounted.
	Missing func() error
	// Locked says which process has a file locked.
	Locked func(file string) (pid int, locked bool)
}

// finding is one with what could be done about it at once.
type finding struct {
	code, text, do string
	// fix does it, and says what it did; nil: that is for people.
	fix func(context.Context) (string, error)
}

// Look finds what the host has. Nothing is asked of mysqld: see [Host.Ask].
func (h *Host) Look(ctx context.Context, fix bool) []api.Finding {
	found := slices.Concat(h.doubts(), h.managers(), h.clock(), h.mounted())
	if !h.Config.Witness {
		found = slices.Concat(found, h.units(), h.unitFile(), h.running(), h.appArmor(), h.place(ctx), h.disks(), h.process(), h.address())
		if !h.Agent { // its log has said it
			found = append(found, h.overrides(ctx)...)
		}
	}
	found = append(found, h.ports()...)
	return told(ctx, h.Config.Name, found, fix)
}

// told does what may be done, and writes down all.
func told(ctx context.Context, node string, found []finding, fix bool) []api.Finding {
	out := make([]api.Finding, 0, len(found))
	for _, f := range found {
		if f.do == "" {
			f.do = codes.Do(f.code, node)
		}
		t := api.Finding{Code: f.code, Text: f.text, Do: f.do}
		if fix && f.fix != nil {
			done, err := f.fix(ctx)
			if t.Fixed = done; err != nil {
				t.Fixed, t.NotFixed = "", err.Error()
			}
		}
		out = append(out, t)
	}
	return out
}

// doubts are what the configuration says and hardly means.
func (h *Host) doubts() (out []finding) {
	if h.File == "" {
		return nil
	}
	for _, d := range config.Doubts(h.File) {
		out = append(out, finding{code: coded.CodeConfig, text: h.File + ": " + d.Where + ": " + d.Text, do: d.Do})
	}
	return out
}

// path is where a file of the system is.
func (h *Host) path(name string) string { return filepath.Join(h.Root, name) }
