package backup

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/search"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

//ha:run mysql=ci mariadb=long mysql-9=release
func TestRestoreWithMisdatedCommits(t *testing.T) {
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	commitAt := func(date time.Time) string {
		before := n.MustStatus().Executed
		set := mysqltest.ByFlavor(t, "SET original_commit_timestamp = %d000000", "SET timestamp = %d")
		if date.IsZero() {
			must(t, n.Insert(ctx, "right"))
		} else {
			inSession(t, n, fmt.Sprintf(set, date.Unix()), "INSERT INTO app.t (v) VALUES ('wrong')")
		}
		return Until{GTID: n.MustStatus().Executed.Beyond(before)}.Transaction()
	}
	commit := func(wrongBy time.Duration) string {
		if wrongBy == 0 {
			return commitAt(time.Time{})
		}
		return commitAt(time.Now().Add(wrongBy))
	}
	path, _ := backUp(t, n)
	restoreTo := func(at time.Time) *Restore {
		return &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: path, Logs: n.Config.DataDir,
			Until: Until{Time: at}, Member: true, Log: mysqltest.Logger(t)}
	}
	refused := func(at time.Time, offers string) {
		t.Helper()
		_, err := restoreTo(at).dryRun(ctx)
		if coded.CodeOf(err) != coded.CodeClock || !strings.Contains(err.Error()+coded.From(err).Hint, offers+" ") {
			t.Fatalf("got %v, want a refusal that offers %s", err, offers)
		}
	}

	// This step is too small to show in the summary of a log.
	step := mysqltest.ByFlavor(t, time.Second, 3*time.Second)
	base := time.Now().Truncate(time.Second).Add(time.Second)
	commitAt(base.Add(step))
	commitAt(base)
	time.Sleep(time.Until(base.Add(step)))
	refused(base.Add(time.Second), commit(0))

	commit(0)
	at := mysqltest.Moment(t)
	n.Exec("FLUSH BINARY LOGS")
	backdated := commit(-time.Hour)
	commit(0)
	refused(at, backdated)

	// The heads of the files do not show this commit.
	time.Sleep(time.Second)
	commit(0)
	commit(365 * 24 * time.Hour)
	later, _ := backUp(t, n)
	commit(0)
	n.Exec("FLUSH BINARY LOGS")
	commit(0)
	want := n.MustStatus().Executed
	at = mysqltest.Moment(t)
	mistake := commit(0)
	refused(at, mistake)

	path = later
	if got, err := restoreTo(at).Run(ctx, func(Progress) {}); err != nil || !got.Set.Equal(want) {
		t.Errorf("the backup after the wrong commit gives %s, %v; want %s", got.Set, err, want)
	}

	// A search neither ends at a log that begins too early, nor skips one that begins too late.
	for _, wrongBy := range []time.Duration{time.Hour, -time.Hour} {
		n.Exec("FLUSH BINARY LOGS")
		commit(wrongBy)
		commit(0)
	}
	f, err := search.Query{Since: at.Truncate(time.Second), Until: time.Now().Add(time.Second), Limit: 10}.Filter()
	must(t, err)
	files, err := archive.All(n.Config.DataDir, "")
	must(t, err)
	index, err := new(archive.Indexer).Read(ctx, files[0])
	must(t, err)
	found, err := search.Archives(ctx, []search.Source{{Logs: files[0], Listed: index.Logs}}, f, func(search.Progress) {})
	if err != nil || len(found.Transactions) < 3 || found.Transactions[len(found.Transactions)-3].GTID != mistake {
		t.Errorf("the search found %v, %v; want %s and two more", found.Transactions, err, mistake)
	}
}

func TestNewestBackupIsChosenByGTIDs(t *testing.T) {
	all := make([]Stored, 3)
	for i, wrongBy := range []time.Duration{time.Hour, 0, -time.Hour} {
		all[i].Name, all[i].State, all[i].Began = fmt.Sprint(i), xtra.BackupWhole, time.Now().Add(wrongBy)
		all[i].Executed = gtid.MustParse(fmt.Sprint("0-1-", i+1))
		record, err := json.Marshal(ClusterRecord{Format: recordFormat, Line: history.Line{history.First("c")}})
		must(t, err)
		all[i].ClusterRecord = record
	}
	sortNewestFirst(all)
	if got := all[0].Name + all[1].Name + all[2].Name; got != "210" {
		t.Errorf("the order is %s", got)
	}
}
