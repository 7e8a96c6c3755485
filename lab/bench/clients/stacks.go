package main

import (
	"context"
	"os"
	"os/exec"

	"ha/lab/stage"
)

const (
	// sysbenchTime outlasts any run. Without a limit, sysbench prints a warning.
	sysbenchTime = "--time=1000000"

	programs = "lab/bench/clients/programs/"
	jars     = "/usr/share/java/mariadb-java-client.jar:/usr/share/java/HikariCP.jar:/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-nop.jar"
)

// stack is a client library with a program that uses it.
type stack struct {
	name    string
	command func(stage.Login) *exec.Cmd
}

// buildStacks compiles the Java client into dir and returns all stacks.
func buildStacks(ctx context.Context, dir string) ([]stack, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if _, err := stage.Output(stage.Command(ctx, "javac", "-cp", jars, "-d", dir, programs+"Hikari.java")); err != nil {
		return nil, err
	}
	program := func(name string, args ...string) func(stage.Login) *exec.Cmd {
		return func(l stage.Login) *exec.Cmd { return l.Command(ctx, name, args...) }
	}
	return []stack{
		{"sysbench", func(l stage.Login) *exec.Cmd {
			return l.Sysbench(ctx, sysbenchTime, "--verbosity=1", "--mysql-ignore-errors=1213", programs+"sysbench.lua", "run")
		}},
		{"go-sql-driver", func(l stage.Login) *exec.Cmd { return l.Command(ctx, self, goClientArg, l.DSN()) }},
		{"mysql2", program("node", programs+"node.js")},
		{"PHP PDO", program("php", programs+"pdo.php")},
		{"PyMySQL", program("/usr/bin/python3", programs+"python.py")},
		{"Django", program("/usr/bin/python3", programs+"django_site.py")},
		{"Connector/J, HikariCP", program("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", jars+":"+dir, "Hikari")},
	}, nil
}

// startOLTP runs sysbench's own oltp_read_write at a low rate. stop returns an error if sysbench had ended by itself.
func startOLTP(ctx context.Context, l stage.Login) (stop func() error, err error) {
	if _, err := stage.Output(l.Sysbench(ctx, "--table-size=1000", "oltp_read_write", "prepare")); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		_, err := stage.Output(l.Sysbench(ctx, "--table-size=1000", sysbenchTime, "--rate=5", "--verbosity=1", "oltp_read_write", "run"))
		if ctx.Err() != nil {
			err = nil
		}
		done <- err
	}()
	return func() error { cancel(); return <-done }, nil
}
