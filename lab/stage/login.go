package stage

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"

	"ha/commands/sandbox"
)

// Login says where and as whom a client connects. The schema is always the sandbox's.
type Login struct{ Addr, User, Password string }

// App returns the login of the sandbox's own account at addr.
func App(addr string) Login { return Login{addr, sandbox.AppUser, sandbox.AppPassword} }

// NewLogin creates an account with the server's default authentication, and returns its login at addr.
func (st *Stage) NewLogin(ctx context.Context, addr, user string) (Login, error) {
	l := Login{addr, user, "password-of-" + user}
	return l, st.Exec(ctx,
		fmt.Sprintf("CREATE USER '%s' IDENTIFIED BY '%s'", l.User, l.Password),
		fmt.Sprintf("GRANT ALL ON %s.* TO '%s'", sandbox.AppSchema, l.User))
}

// DSN returns the login for go-sql-driver.
func (l Login) DSN() string {
	return fmt.Sprintf("%s:%s@tcp(%s)/%s", l.User, l.Password, l.Addr, sandbox.AppSchema)
}

// Command returns a client program that finds the login in its environment, and the installed Node.js modules.
func (l Login) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(l.Addr)
	cmd := Command(ctx, program, args...)
	cmd.Env = append(os.Environ(), "DB_HOST="+host, "DB_PORT="+port, "DB_USER="+l.User, "DB_PASSWORD="+l.Password,
		"DB_NAME="+sandbox.AppSchema, "NODE_PATH="+Dependency("mysql2/node_modules"))
	return cmd
}

// Sysbench returns a sysbench command that stops at any error.
func (l Login) Sysbench(ctx context.Context, args ...string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(l.Addr)
	return l.Command(ctx, "sysbench", append([]string{"--db-driver=mysql", "--mysql-host=" + host, "--mysql-port=" + port,
		"--mysql-user=" + l.User, "--mysql-password=" + l.Password, "--mysql-db=" + sandbox.AppSchema, "--mysql-ignore-errors="}, args...)...)
}
