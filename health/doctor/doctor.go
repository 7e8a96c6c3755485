// Package doctor checks a host and its mysqld for problems that will cause trouble later. It starts nothing, and
// changes nothing unless asked to. It implements `ha doctor`, including the comparison of settings between nodes. Start
// at run.go; doctor.go lists the checks of the host.
//
// The checks of mysqld's variables and tables are in mysqlctl. The health of a running cluster is in health/status.
package doctor

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/mysqlctl"
)

// Host is the host to check, with its agent's configuration.
type Host struct {
	Root   string // root of the system's files: "/" except in tests
	Config *config.Config
	File   string // the file that Config was read from, if any
	Mysqld mysqlctl.Config
	// Shared has the cluster-wide backup settings, if there are any and an agent makes the checks.
	Shared map[string]string
	// Agent is true if an agent with this configuration is running.
	Agent bool
	// Missing returns an error if a disk that the configuration needs is not mounted.
	Missing func() error
	// Locked returns the process that holds the locks in a data directory.
	Locked func(dataDir string) (pid int, locked bool)
}

// finding is a problem that a check has found, with an optional automatic fix.
type finding struct {
	code, text, do string
	advisory       bool
	// fix applies the remedy and describes what it did. It is nil if the operator has to act.
	fix func(context.Context) (string, error)
}

// CheckHost checks the host without querying mysqld; see [Host.CheckServer].
func (h *Host) CheckHost(ctx context.Context, fix bool) []api.Finding {
	found := slices.Concat(h.configWarnings(), h.otherManagers(), h.clock(), h.missingDisk(), h.backupEncryption())
	if !h.Config.Witness {
		found = slices.Concat(found,
			h.mysqlUnits(), h.unitFile(), h.unmanagedMysqld(), h.appArmor(), h.dataDirLayout(ctx), h.disks(), h.process(), h.copying(ctx))
		if !h.Agent { // a running agent has already logged these
			found = append(found, h.overrides(ctx)...)
		}
	}
	found = append(found, h.ports()...)
	return applyFixes(ctx, h.Config.Name, found, fix)
}

// applyFixes applies the fixes, if requested, and returns the findings.
func applyFixes(ctx context.Context, node string, found []finding, fix bool) []api.Finding {
	out := make([]api.Finding, 0, len(found))
	for _, f := range found {
		t := api.Finding{Code: f.code, Text: f.text, Do: cmp.Or(f.do, codes.Do(f.code, node)), Advisory: f.advisory}
		if fix && f.fix != nil {
			done, err := f.fix(ctx)
			t.Fixed = done
			if err != nil {
				t.Fixed, t.NotFixed = "", err.Error()
			}
		}
		out = append(out, t)
	}
	return out
}

// configWarnings reports settings that are probably mistakes.
func (h *Host) configWarnings() (out []finding) {
	if h.File == "" {
		return nil
	}
	for _, d := range config.Warnings(h.File) {
		out = append(out, finding{code: coded.CodeConfig, text: h.File + ": " + d.Where + ": " + d.Text, do: d.Do})
	}
	return out
}

// path returns the location of a system file under Root.
func (h *Host) path(name string) string { return filepath.Join(h.Root, name) }
