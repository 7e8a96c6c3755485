package xtra

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An operator's directory is recognized even if its files have names like MySQL's.
func TestOperatorDirectories(t *testing.T) {
	for files, want := range map[string]bool{
		"error.log slow.log": true, "ca.pem server-key.pem": true, "xtrabackup_info xtrabackup_checkpoints ibdata1 mysql.ibd.zst": true,
		"xtrabackup_checkpoints backup-my.cnf mysql.ibd ibdata1": true, "binlog.000001": true, "report.CSV": true, "nightly.info": true,
		"": false, "t.ibd": false, "t.log t.ibd": false, "db.opt": false, "t.frm": false, "t_123.sdi t.CSV": false,
		"binlog.000001 binlog.index": false, "undo_001": false, "ib_logfile0": false,
	} {
		dir := t.TempDir()
		for _, name := range []string{"some", "some.log", "xtrabackup_x"} {
			must(t, os.Mkdir(filepath.Join(dir, name), 0o750))
			for file := range strings.FieldsSeq(files) {
				put(t, dir, map[string]string{name + "/" + file: ""})
			}
			if got := isOperatorFile(dir, name); got != want {
				t.Errorf("%s with %q: of people %v", name, files, got)
			}
			schemas, err := Schemas(dir)
			if slices.Contains(schemas, name) == want || err != nil {
				t.Errorf("%s with %q: schemas %v, %v", name, files, schemas, err)
			}
		}
	}
	for _, mounted := range []bool{false, true} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: mounted}
		put(t, p.DataDir, server("v1"))
		put(t, p.DataDir, map[string]string{"logs/slow.log": "theirs", "mysqld-auto.cnf.before-ha": "v1"})
		if names, err := p.OperatorFiles(); fmt.Sprint(names) != "[logs]" || err != nil {
			t.Errorf("%v, %v", names, err)
		}
		for _, version := range []string{"v2", "v3"} {
			must(t, run(t, p, version))
			if _, err := os.Stat(filepath.Join(p.DataDir, "logs", "slow.log")); err != nil {
				t.Error(err)
			}
		}
	}
}
