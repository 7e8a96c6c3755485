package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// configured appends to the configuration of a node's agent and restarts it.
func (e *e2e) configured(node, text string) {
	e.Helper()
	f, err := os.OpenFile(filepath.Join(e.NodeDir(node), "ha.toml"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprintf(f, "\n%s\n", text)
	}
	if err != nil {
		e.Fatal(err)
	}
	if err := f.Close(); err != nil {
		e.Fatal(err)
	}
	e.kill(node, sandbox.KillAgent)
	e.start(node)
}

// whole returns the complete backups in a directory.
func (e *e2e) whole(dir string) []backup.Entry {
	e.Helper()
	return slices.DeleteFunc(e.backups(dir), func(b backup.Entry) bool { return b.State != "whole" })
}

// more waits for a backup that begins from now on.
func (e *e2e) more(dir string) {
	e.Helper()
	now := time.Now()
	e.eventually(3*time.Minute, "another backup in "+dir, func() (bool, string) {
		all := e.whole(dir)
		return len(all) > 0 && all[len(all)-1].Began.After(now), fmt.Sprintf("%+v", all)
	})
}

// Two nodes take scheduled backups one at a time, delete old ones and run a restore test. After all
// hosts lose their data, the cluster is restored to three points in time.
func TestSchedule(t *testing.T) {
	e := newE2E(t, "127.0.141.0")
	e.healthy()
	dir := t.TempDir()
	place := func(name string) string {
		path := filepath.Join(dir, name)
		if err := os.Mkdir(path, 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	kept, short, logs := place("kept"), place("short"), place("logs")
	e.configured("n3", fmt.Sprintf("[archive]\ndir = %q\n\n[backup]\nschedule = \"@every 10s\"\nkeep = \"1h\"\nto = %q", logs, kept))
	e.configured("n2", fmt.Sprintf("[backup]\nschedule = \"@every 15s\"\nkeep = \"1s\"\nverify = \"never\"\nto = %q", short))
	primary := e.healthy().Primary
	e.exec(primary, "CREATE TABLE app.moments (n INT PRIMARY KEY)")

	var moments []time.Time
	for n := range 3 {
		e.more(kept)
		e.exec(primary, fmt.Sprintf("INSERT INTO app.moments VALUES (%d)", n))
		moments = append(moments, mysqltest.Moment(t))
	}
	e.exec(primary, "DROP TABLE app.moments")
	e.archived("n3", moments[2])
	e.more(short)
	e.eventually(60*time.Second, "a backup that was tried", func() (bool, string) {
		all := e.whole(kept)
		return slices.ContainsFunc(all, func(b backup.Entry) bool { return !b.Verified.IsZero() }), fmt.Sprintf("%+v", all)
	})
	for _, i := range e.status().Issues {
		if i.Code == coded.CodeBackupFailed || i.Code == coded.CodeBackupUnverified {
			t.Errorf("the status complains: %+v", i)
		}
	}
	e.load.Stop()
	e.lost()
	e.oneAtATime(append(e.whole(kept), e.whole(short)...))
	if n := len(e.whole(short)); n > 3 {
		t.Errorf("%d backups are kept for a second", n)
	}

	text, err := os.ReadFile(filepath.Join(e.NodeDir("n1"), "ha.toml"))
	if err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(e.NodeDir("n1"), "again.toml")
	if err := os.WriteFile(again, fmt.Appendf(text, "\n[archive]\ndir = %q\n\n[backup]\nto = %q\n", logs, kept), 0o600); err != nil {
		t.Fatal(err)
	}
	e.reaches(again, moments)
	if code, out := e.local("restore", "--config", again, "--until", moments[0].Add(-time.Hour).Format(time.RFC3339)); code != coded.ExitRefused || !strings.Contains(out, "HA-NO-BACKUP") {
		t.Errorf("a moment before all backups: exit %d\n%s", code, out)
	}
	for n, at := range moments {
		if code, out := e.local("restore", "--config", again, "--until", at.Format(time.RFC3339Nano)); code != coded.ExitOK {
			t.Fatalf("restore to moment %d: exit %d\n%s", n, code, out)
		}
		e.start("n1")
		e.eventually(60*time.Second, "a primary", func() (bool, string) { st := e.status(); return st.Primary == "n1", string(st.Health) })
		if got := e.number("n1", "SELECT COUNT(*) FROM app.moments"); got != int64(n)+1 {
			t.Errorf("at moment %d there are %d rows", n, got)
		}
		e.kill("n1", sandbox.KillHost)
		e.forget("n1")
	}
}

// Backups and logs in object storage alone can restore a cluster whose hosts all lost their data.
func TestScheduleStore(t *testing.T) {
	e := newE2E(t, "127.0.240.0")
	c := s3test.Start(t, "127.0.241.2")
	store, err := s3.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	e.healthy()
	logs := t.TempDir()
	text := fmt.Sprintf("[backup]\ns3 = %q\nendpoint = %q\nregion = %q\ncredentials_file = %q\n", c.Place, c.Endpoint, c.Region, c.CredentialsFile)
	e.configured("n3", fmt.Sprintf("[archive]\ndir = %q\n\n%sschedule = \"@daily\"\nkeep = \"7d\"", logs, text))
	e.eventually(120*time.Second, "a backup in the store that was tried", func() (bool, string) {
		all, err := store.Backups(t.Context())
		return err == nil && len(all) > 0 && all[0].LastTest != nil && all[0].State == "whole", fmt.Sprintf("%+v, %v", all, err)
	})
	primary := e.healthy().Primary
	e.exec(primary, "CREATE TABLE app.precious (id INT PRIMARY KEY)", "INSERT INTO app.precious VALUES (1), (2), (3)")
	moment := mysqltest.Moment(t)
	e.exec(primary, "DROP TABLE app.precious")
	e.archived("n3", time.Now())
	id, err := archive.Dir(logs).ID()
	if err != nil {
		t.Fatal(err)
	}
	e.eventually(90*time.Second, "the logs in the store", func() (bool, string) {
		x, err := new(archive.Indexer).Read(t.Context(), store.Logs(id, ""))
		end := x.End().Last
		return end.After(moment.Add(2 * time.Second)), fmt.Sprint(end, err)
	})
	e.exec(primary, "CREATE TABLE app.local_only (id INT PRIMARY KEY)")
	late := time.Now()
	e.exec(primary, "DROP TABLE app.local_only")
	e.archived("n3", late)
	e.load.Stop()
	e.lost()
	e.reaches(filepath.Join(e.NodeDir("n3"), "ha.toml"), []time.Time{moment.Add(time.Second), late}) // by the local archive
	if err := os.RemoveAll(logs); err != nil {
		t.Fatal(err)
	}

	own, err := os.ReadFile(filepath.Join(e.NodeDir("n1"), "ha.toml"))
	if err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(e.NodeDir("n1"), "again.toml")
	if err := os.WriteFile(again, append(own, "\n"+text...), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := e.local("backup", "list", "--config", again); code != 0 || !strings.Contains(out, "any moment from") {
		t.Errorf("backup list: exit %d\n%s", code, out)
	}
	if code, out := e.local("restore", "--config", again, "--until", moment.Format(time.RFC3339Nano)); code != coded.ExitOK {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	e.start("n1")
	e.eventually(60*time.Second, "a primary", func() (bool, string) { st := e.status(); return st.Primary == "n1", string(st.Health) })
	if got := e.number("n1", "SELECT COUNT(*) FROM app.precious"); got != 3 {
		t.Errorf("%d rows of the dropped table are back", got)
	}
}

// oneAtATime checks that no two backups overlapped.
func (e *e2e) oneAtATime(all []backup.Entry) {
	e.Helper()
	slices.SortFunc(all, func(a, b backup.Entry) int { return a.Began.Compare(b.Began) })
	for i := 1; i < len(all); i++ {
		if all[i].Began.Before(all[i-1].Ended) {
			e.Errorf("%s was begun before %s was done", all[i].Name, all[i-1].Name)
		}
	}
	e.Logf("%d backups are kept", len(all))
}

// reaches checks that `ha backup list` shows the moments as restorable.
func (e *e2e) reaches(config string, moments []time.Time) {
	e.Helper()
	code, out := e.local("backup", "list", "--config", config, "-o", "json")
	var list struct {
		Places []struct{ From, To time.Time }
	}
	if err := json.Unmarshal([]byte(out), &list); code != 0 || err != nil || len(list.Places) != 1 {
		e.Fatalf("backup list: exit %d, %v\n%s", code, err, out)
	}
	if p := list.Places[0]; p.From.After(moments[0]) || p.To.Before(moments[len(moments)-1].Truncate(time.Second)) {
		e.Errorf("any moment from %s to %s; wanted are %v", p.From, p.To, moments)
	}
}
