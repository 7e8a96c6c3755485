package commands

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/urfave/cli/v2"
)

// release is the release number of this source tree. scripts/packages.sh reads this line.
const release = "0.5.0"

// scripts/build.sh sets commit, and overrides version if VERSION is set.
var version, commit = release, ""

// buildCommit returns the commit that the binary was built from, or "" if it is unknown.
func buildCommit() string {
	info, ok := debug.ReadBuildInfo()
	if commit != "" || !ok {
		return commit
	}
	var revision, dirty string
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			revision = fmt.Sprintf("%.7s", s.Value)
		} else if s.Key == "vcs.modified" && s.Value == "true" {
			dirty = "-dirty"
		}
	}
	return revision + dirty
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the release number and commit",
		Flags: []cli.Flag{outputFlag("text", "json")},
		Action: func(c *cli.Context) error {
			id, build, platform := buildCommit(), runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH
			doc := map[string]string{"version": version, "commit": id, "go": build, "platform": platform}
			if id != "" {
				build = "commit " + id + ", " + build
			}
			return printResult(c, doc, fmt.Sprintf("ha %s (%s, %s)\n", version, build, platform))
		},
	}
}
