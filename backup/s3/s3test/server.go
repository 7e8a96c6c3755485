// Package s3test starts SeaweedFS, an S3-compatible server, for tests.
package s3test

import (
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ha/backup/s3"
	"ha/internal/polltest"
)

const (
	user, password = "ha-test", "only for tests on this host"
	bucket         = "backups"
	upWithin       = 90 * time.Second
)

// Start runs a server with an empty bucket on the loopback address ip until the test ends. It
// skips the test if weed is not installed.
func Start(t testing.TB, ip string) s3.Config {
	t.Helper()
	program := find(t)
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	identities := write("s3.json",
		fmt.Sprintf(`{"identities": [{"name": "ha", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List", "Tagging"]}]}`, user, password))
	log, err := os.Create(filepath.Join(dir, "weed.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	// weed also opens Unix sockets in /tmp that are named after its ports, so servers on different addresses need different ports.
	first := 11000 + 4*int(crc32.ChecksumIEEE([]byte(ip))%2000)
	port := strconv.Itoa(first)
	cmd := exec.Command(program, "server", "-dir="+dir, "-ip="+ip, "-ip.bind="+ip, "-s3", "-s3.config="+identities, "-s3.port="+port,
		fmt.Sprint("-master.port=", first+1), fmt.Sprint("-volume.port=", first+2), fmt.Sprint("-filer.port=", first+3),
		"-s3.port.iceberg=0", "-s3.localSocket="+dir+"/s3.sock", "-filer.localSocket="+dir+"/filer.sock",
		"-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=20")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=" + os.Getenv("PATH")}, log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = <-ended
		for i, service := range []string{"s3", "master", "volume", "filer"} {
			_ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", service, 10000+first+i))
		}
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("weed:\n%s", text[max(0, len(text)-3000):])
		}
	})
	awaitBucket(t, net.JoinHostPort(ip, port), ended)
	return s3.Config{Place: bucket + "/mysql", Endpoint: "http://" + net.JoinHostPort(ip, port), Region: "us-east-1",
		CredentialsFile: write("credentials", fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", user, password))}
}

func find(t testing.TB) string {
	t.Helper()
	if path, err := exec.LookPath("weed"); err == nil {
		return path
	}
	path := filepath.Join(os.Getenv("HA_DEPS_DIR"), "seaweedfs", "bin", "weed")
	if _, err := os.Stat(path); os.Getenv("HA_DEPS_DIR") == "" || err != nil {
		t.Skip("needs SeaweedFS: `make deps-tests` gets it, or put weed on PATH")
	}
	return path
}

func awaitBucket(t testing.TB, addr string, ended chan error) {
	t.Helper()
	client, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(user, password, ""), Region: "us-east-1", MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), upWithin)
	defer cancel()
	polltest.Succeeds(t, upWithin, "weed is up", func() error {
		select {
		case err := <-ended:
			ended <- err
			t.Fatalf("weed exited: %v", err)
		default:
		}
		return client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
	})
}
