package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// password contains characters that are special in option files and shells.
const password = `a"b\c#d 'e`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// needsMariaDB makes the test's servers MariaDB, even in a run on MySQL.
func needsMariaDB(t *testing.T) {
	t.Helper()
	if mysqltest.OnMariaDB(t) {
		return
	}
	mariadbd := filepath.Join(os.Getenv("HA_DEPS_DIR"), "mariadb", "bin", "mariadbd")
	if _, err := os.Stat(filepath.Join(filepath.Dir(mariadbd), "../.layout")); err != nil {
		t.Skip("NOT TESTED: mariadb-backup against a real MariaDB; make deps-mariadb gets it")
	}
	t.Setenv("HA_MYSQLD", mariadbd)
}

// withPassword gives the agent's account the password of these tests.
func withPassword(c *mysqlctl.Config) { c.Account.Password = password }

// load writes until stop is called, which returns the number of commits. It writes more slowly than
// a copy reads, or the copy would never finish.
func load(t *testing.T, n *mysqltest.Node) (stop func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan int, 1)
	go func() {
		i := 0
		pace := time.NewTicker(2 * time.Millisecond)
		defer pace.Stop()
		for ; ctx.Err() == nil; i++ {
			<-pace.C
			err := n.Insert(context.WithoutCancel(ctx), strings.Repeat("x", i%900))
			if err == nil {
				_, err = n.App.Exec("UPDATE app.big SET n = n + 1 WHERE id = ?", 1+i%3000)
			}
			if err != nil {
				t.Errorf("load: %v", err)
				break
			}
		}
		done <- i
	}()
	return func() int { cancel(); return <-done }
}

// processes returns the command lines, by pid, of the test's programs that contain all of the words.
func processes(t *testing.T, words ...string) map[int]string {
	t.Helper()
	names, err := filepath.Glob("/proc/[0-9]*/cmdline")
	must(t, err)
	found := map[int]string{}
next:
	for _, name := range names {
		text, _ := os.ReadFile(name) // it may have ended
		line := strings.ReplaceAll(string(text), "\x00", " ")
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue next
			}
		}
		var pid int
		if _, err := fmt.Sscanf(name, "/proc/%d/", &pid); err == nil {
			found[pid] = line
		}
	}
	return found
}
