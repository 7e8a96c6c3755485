package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/backup/s3/s3test"
	"ha/internal/coded"
	"ha/internal/crypt"
)

// After the loss of all hosts, the bucket and the key restore the recovery point that the status showed.
func TestRecoveryPoint(t *testing.T) {
	e := newE2E(t, "127.0.143.0")
	c := s3test.Start(t, "127.0.142.2")
	private, public, err := crypt.NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	key, logs := filepath.Join(t.TempDir(), "key"), t.TempDir()
	if err := os.WriteFile(key, []byte(private), 0o600); err != nil {
		t.Fatal(err)
	}
	e.healthy()
	bucket := fmt.Sprintf("[backup]\ns3 = %q\nendpoint = %q\nregion = %q\ncredentials_file = %q\n", c.Place, c.Endpoint, c.Region, c.CredentialsFile)
	e.configured("n3", fmt.Sprintf("[archive]\ndir = %q\n\n%sschedule = \"@daily\"\nverify = \"never\"\nrecipients = [%q]", logs, bucket, public))
	passes := func(moment time.Time) (point time.Time) {
		e.eventually(3*time.Minute, "a recovery point after "+moment.String(), func() (bool, string) {
			p := e.status().RecoveryPoint
			if p != nil && p.Time != nil && p.OffHost {
				point = *p.Time
			}
			return point.After(moment), fmt.Sprintf("%+v", p)
		})
		return point
	}
	passes(time.Now())
	e.exec(e.healthy().Primary, "CREATE TABLE app.precious (id INT PRIMARY KEY)", "INSERT INTO app.precious VALUES (1), (2), (3)")
	var point time.Time
	for range 3 {
		began := time.Now()
		point = passes(began)
		t.Logf("the recovery point passed a commit after %s", time.Since(began).Round(time.Millisecond))
	}
	e.load.Stop()
	e.lost()
	if err := os.RemoveAll(logs); err != nil {
		t.Fatal(err)
	}

	own, err := os.ReadFile(filepath.Join(e.NodeDir("n1"), "ha.toml"))
	if err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(e.NodeDir("n1"), "again.toml")
	if err := os.WriteFile(again, fmt.Appendf(own, "\n%sidentity_file = %q\n", bucket, key), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := e.local("restore", "--config", again, "--until", point.Format(time.RFC3339Nano)); code != coded.ExitOK {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	e.start("n1")
	e.eventually(60*time.Second, "a primary", func() (bool, string) { st := e.status(); return st.Primary == "n1", string(st.Health) })
	if got := e.number("n1", "SELECT COUNT(*) FROM app.precious"); got != 3 {
		t.Errorf("%d rows are back", got)
	}
}
