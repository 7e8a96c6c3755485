package packages_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ha/config"
)

// The example is a configuration as shipped, and with all that is commented out in it.
//
//ha:run none=test
func TestExample(t *testing.T) {
	text, err := os.ReadFile("../../deploy/packages/ha.toml.example")
	must(t, err)
	all := regexp.MustCompile(`(?m)^#(\S)`).ReplaceAll(text, []byte("$1"))
	for name, text := range map[string][]byte{"as shipped": text, "all of it": all} {
		file := filepath.Join(t.TempDir(), "ha.toml")
		must(t, os.WriteFile(file, text, 0o600))
		cfg, err := config.Load(file)
		if err != nil || name == "all of it" && (len(cfg.Join) != 3 || len(cfg.VIPs) != 1) {
			t.Errorf("%s: %v: %+v", name, err, cfg)
		}
	}
}

// dpkg takes a later release for a newer version, and what was built between two for one between them.
//
//ha:run none=test
func TestVersions(t *testing.T) {
	dpkg, err := exec.LookPath("dpkg")
	if err != nil {
		t.Skip("no dpkg here")
	}
	before := "0~"
	for _, tag := range []string{"58fbfe8", "v1.2.0-beta.1", "v1.2.0-rc1", "v1.2.0-rc1-3-gabcdef0", "v1.2.0", "v1.2.0-5-g58fbfe8", "v1.2.0-12-g58fbfe8", "v1.2.0-12-g58fbfe8-dirty", "1.2.1"} {
		cmd := exec.CommandContext(t.Context(), "../../scripts/packages.sh", "--version")
		cmd.Env = append(os.Environ(), "VERSION="+tag)
		out, err := cmd.Output()
		must(t, err)
		version := strings.TrimSpace(string(out))
		if err := exec.CommandContext(t.Context(), dpkg, "--compare-versions", version, "gt", before).Run(); err != nil {
			t.Errorf("%s: %s is not newer than %s", tag, version, before)
		}
		before = version
	}
}
