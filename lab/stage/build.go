package stage

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// Build builds programs of this module as they are released. args are those of go build: flags, then packages.
func Build(ctx context.Context, to string, args ...string) error {
	build := exec.CommandContext(ctx, "go", append([]string{"build", "-o", to}, args...)...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "LD_PRELOAD=") // libraries that slow the servers must not slow the compiler
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w: %s", args[len(args)-1], err, out)
	}
	return nil
}
