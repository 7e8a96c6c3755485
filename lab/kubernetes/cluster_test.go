// Package kubernetes tests the Helm chart. TestGuide follows docs/start/kubernetes.md on a real Kubernetes with three nodes:
// make suite NAME=kubernetes. TestChart needs only Helm.
//
// To try the chart by hand, run this as root after scripts/deps.sh kubernetes, and see cluster.sh and image.sh:
//
//	go test ./lab/kubernetes -v -timeout 0 -run TestUp -args -server mariadb,mysql -up /dev/shm/kubernetes
package kubernetes

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/backup/s3"
	"ha/backup/s3/s3test"
)

var (
	server = flag.String("server", "", "mysql or mariadb; without it, no Kubernetes is started")
	up     = flag.String("up", "", "a new `directory` for the Kubernetes of TestUp")
	binary = flag.String("binary", "", "the ha `program` to test (default: build it)")
)

// clusterDir is set inside cluster.sh.
var clusterDir = os.Getenv("HA_KUBERNETES_DIR")

func TestMain(m *testing.M) {
	if flag.Parse(); *server == "" || clusterDir != "" {
		os.Exit(m.Run())
	}
	if err := rerunInCluster(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func rerunInCluster() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	dir := *up
	if dir == "" {
		dir = fmt.Sprint(fastDir(), "/ha-kubernetes-", os.Getpid())
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// The test's own directory may be hidden inside.
	commands := [][]string{{"go", "build", "-o", dir + "/ha", "../.."}, {"cp", os.Args[0], dir + "/test"}}
	if *binary != "" {
		commands[0] = []string{"cp", *binary, dir + "/ha"}
	}
	for flavor := range strings.SplitSeq(*server, ",") {
		commands = append(commands, []string{"./image.sh", dir, "base", flavor})
	}
	commands = append(commands, append([]string{"./cluster.sh", dir, "env", "TMPDIR=/run", dir + "/test"}, os.Args[1:]...))
	for _, args := range commands {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
		cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 2*time.Minute
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
	}
	return nil
}

// fastDir prefers memory, if it has room for the images and volumes and allows programs.
func fastDir() string {
	var fs syscall.Statfs_t
	var availableKB int
	info, _ := os.ReadFile("/proc/meminfo") // without it, the disk is used
	_, line, _ := strings.Cut(string(info), "MemAvailable:")
	if _, err := fmt.Sscan(line, &availableKB); err == nil && availableKB > 11<<20 &&
		syscall.Statfs("/dev/shm", &fs) == nil && fs.Bavail*uint64(fs.Bsize) > 8<<30 && fs.Flags&syscall.MS_NOEXEC == 0 {
		return "/dev/shm"
	}
	return os.TempDir()
}

// loadImage makes example/ha:TAG available on all nodes.
func (s shell) loadImage(flavor, tag string) {
	s.Helper()
	s.run("lab/kubernetes/image.sh ~ load " + flavor + " ~/ha " + tag)
}

// startBucket serves a bucket from the control plane. Its address is random, because s3test derives paths in /tmp from it.
func (s shell) startBucket() s3.Config {
	s.Helper()
	ip := fmt.Sprintf("10.83.%d.%d", rand.N(256), 1+rand.N(254))
	s.run("ip address add " + ip + "/32 dev lo")
	return s3test.Start(s.T, ip)
}

// TestUp keeps Kubernetes running until an interrupt or SIGTERM.
//
//ha:run none=manual
func TestUp(t *testing.T) {
	if *up == "" {
		t.Skip("needs -up")
	}
	s := newShell(t, "trial")
	for flavor := range strings.SplitSeq(*server, ",") {
		s.loadImage(flavor, flavor)
		t.Logf("image: example/ha:%s", flavor)
	}
	bucket := s.startBucket()
	s.run("cp " + bucket.CredentialsFile + " ~/s3-credentials")
	t.Logf("backup: {s3: %s, endpoint: %q, region: %s}, with %s/s3-credentials", bucket.Place, bucket.Endpoint, bucket.Region, clusterDir)
	t.Logf("try: %s/enter kubectl get nodes", clusterDir)
	<-t.Context().Done()
}
