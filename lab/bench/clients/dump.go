package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ha/lab/stage"
)

const dumpTables, dumpRows = 20, 100

// newImport dumps tables with the server's own mysqldump, and returns the job that imports them. The import depends on
// the settings at the top of the dump: each table refers to a later one, has the ID 0, and has text that is not ASCII.
func newImport(ctx context.Context, st *stage.Stage, login stage.Login) (job, error) {
	primary, err := emptyJobSchema(ctx, st)
	if err != nil {
		return job{}, err
	}
	var statements, rows []string
	for id := range dumpRows {
		rows = append(rows, fmt.Sprintf("(%d, 1, 'Grüße 🙂')", id+1))
	}
	for n := dumpTables; n > 0; n-- {
		table := fmt.Sprintf("%s.t%02d", jobSchema, n)
		statements = append(statements,
			fmt.Sprintf("CREATE TABLE %s (id INT AUTO_INCREMENT PRIMARY KEY, parent INT, v VARCHAR(20), FOREIGN KEY (parent) REFERENCES %s.t%02d (id))",
				table, jobSchema, min(n+1, dumpTables)),
			"INSERT INTO "+table+" VALUES "+strings.Join(rows, ", "), "UPDATE "+table+" SET id = 0 WHERE id = 2")
	}
	if err := st.Exec(ctx, statements...); err != nil {
		return job{}, err
	}

	client, dumper := []string{"mysql"}, []string{"mysqldump", "--set-gtid-purged=OFF"}
	if filepath.Base(st.Mysqld) == "mariadbd" {
		client, dumper = []string{"mariadb"}, []string{"mariadb-dump"}
	}
	tool := func(ctx context.Context, l stage.Login, argv []string, args ...string) *exec.Cmd {
		program, err := exec.LookPath(filepath.Join(filepath.Dir(st.Mysqld), argv[0]))
		if err != nil {
			program = argv[0] // packages put the server in sbin
		}
		host, port, _ := net.SplitHostPort(l.Addr)
		return l.Command(ctx, program, slices.Concat([]string{"--no-defaults", "-h" + host, "-P" + port, "-u" + l.User, "-p" + l.Password}, argv[1:], args)...)
	}
	login.Addr = primary.MySQL
	dump, err := stage.Output(tool(ctx, login, dumper, "--no-tablespaces", "--skip-extended-insert", jobSchema))
	return job{"mysqldump import", func(ctx context.Context, l stage.Login) *exec.Cmd {
		cmd := tool(ctx, l, client, "--default-character-set=latin1", jobSchema)
		cmd.Stdin = strings.NewReader(dump)
		return cmd
	}, "CHECKSUM TABLE"}, err
}
