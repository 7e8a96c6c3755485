// Package container runs the commands and files of docs/guides/containers.md in Podman: make suite NAME=container-test.
// Start with TestGuide in guide_test.go.
package container

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/lab/manual"
)

var (
	server  = flag.String("server", "", "mysql or mariadb; without it the test is skipped")
	storage = flag.String("storage", "", "directory that keeps the images between runs (default: a temporary one)")
)

const (
	// binaryVariable is set inside runtime.sh, and names the binary under test.
	binaryVariable = "HA_CONTAINER_TEST_BINARY"
	deadline       = 4 * time.Minute
)

func TestMain(m *testing.M) {
	if flag.Parse(); *server == "" || os.Getenv(binaryVariable) != "" {
		os.Exit(m.Run())
	}
	if err := rerunInRuntime(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func rerunInRuntime() error {
	dir, err := os.MkdirTemp("", "ha-container")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *storage == "" {
		*storage = dir
	}
	binary := filepath.Join(dir, "ha")
	for _, args := range [][]string{{"go", "build", "-o", binary, "../.."}, append([]string{"./runtime.sh", *storage, *server}, os.Args...)} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", binaryVariable+"="+binary)
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
	}
	return nil
}

// shell runs commands in a copy of deploy/container.
type shell struct {
	*testing.T
	dir string
}

// newShell builds the image. It removes all containers when the test ends.
func newShell(t *testing.T) shell {
	t.Helper()
	if *server == "" {
		t.Skip("run make suite NAME=container-test")
	}
	s := shell{t, t.TempDir()}
	source, err := filepath.Abs("../../deploy/container")
	s.must(err)
	s.run(`cp '` + source + `'/{Containerfile,compose.yaml,.dockerignore} "$` + binaryVariable + `" .`)
	s.run("mount --mkdir -t tmpfs tmpfs $(docker info -f '{{.Store.VolumePath}}')") // faster than a disk
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := s.try(`for c in $(docker ps -a --format '{{.Names}}'); do echo "--- $c"; docker logs --tail 50 $c 2>&1; done`)
			t.Log(out)
		}
		s.run("docker rm -af -t 0; docker volume prune -f; docker network prune -f")
	})
	s.run(s.guide("Build the image"))
	return s
}

func (s shell) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = s.dir, &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(script string) string {
	s.Helper()
	out, err := s.try(script)
	s.must(err)
	return out
}

// await repeats a script until it succeeds.
func (s shell) await(script string) (out string) {
	s.Helper()
	polltest.Succeeds(s.T, deadline, script, func() (err error) {
		out, err = s.try(script)
		return err
	})
	return out
}

// guide returns the commands in a section of the guide.
func (s shell) guide(heading string) string {
	s.Helper()
	section, err := manual.Read("docs/guides/containers.md", heading)
	s.must(err)
	blocks := section.Code("sh")
	if len(blocks) == 0 {
		s.Fatalf("the guide has no commands under %q", heading)
	}
	return strings.TrimSuffix(blocks[0], "\n")
}

// recoveries counts the crash recoveries in the error log on a volume.
func (s shell) recoveries(volume string) int {
	s.Helper()
	log := s.run("cat $(docker volume inspect -f '{{.Mountpoint}}' " + volume + ")/mysqld.log")
	return strings.Count(strings.ToLower(log), "crash recovery")
}
