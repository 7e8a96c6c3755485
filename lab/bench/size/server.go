package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/commands/sandbox"
	"ha/mysqlctl"
)

const (
	host     = "127.0.66.1"
	account  = "copy"
	password = "copy's own"
	// setupTimeout limits everything except the work being measured.
	setupTimeout = time.Minute
)

// server is a mysqld controlled as an agent would control it.
type server struct {
	*mysqlctl.Server
	root *sql.DB
}

// open creates and starts a server in its own directory. The server exits with this process.
func (b *bench) open(ctx context.Context, name string, options ...string) (*server, error) {
	mysqld, err := sandbox.FindMysqld("", "ha")
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		return nil, err
	}
	port := l.Addr().(*net.TCPAddr).Port
	_ = l.Close()
	dir := filepath.Join(b.dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	c := mysqlctl.Config{
		Mysqld: mysqld, DataDir: filepath.Join(dir, "data"), Socket: filepath.Join(dir, "s"), PidFile: filepath.Join(dir, "pid"),
		LogFile: filepath.Join(dir, "error.log"), Host: host, Port: port, ServerID: uint32(port), DieWithParent: true,
		Account: mysqlctl.Account{User: "ha_agent", Password: "agent"}, Options: options,
	}
	if os.Geteuid() == 0 {
		c.User = "root"
	}
	s := &server{Server: mysqlctl.New(c, slog.New(slog.DiscardHandler))}
	cfg := mysql.NewConfig()
	cfg.Net = "unix"
	cfg.Addr = c.Socket
	cfg.User = "root"
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	s.root = sql.OpenDB(connector)
	limited, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := s.Initialize(limited); err != nil {
		return nil, err
	}
	if err := s.Start(limited); err != nil {
		return nil, err
	}
	return s, s.Primary.OpenWrites(limited)
}

// end stops and removes the server.
func (s *server) end() {
	go s.root.Close()
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	if err := errors.Join(s.Kill(ctx), s.Connections.Close()); err != nil {
		fmt.Fprintln(os.Stderr, "stop a server:", err)
		return
	}
	_ = os.RemoveAll(filepath.Dir(s.Config().DataDir))
}
