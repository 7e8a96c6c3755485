package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/lab/stage"
)

// loadedRows is the number of rows for LOAD DATA LOCAL: enough for several packets.
const loadedRows = 2000

// programs run the check that their argument names, and exit with 0 if it passes. To get a switchover, they print
// "switchover" and wait for a line on their standard input.
var programs = []struct{ name, interpreter, file string }{
	{"mysql2", "node", "lab/drivers/programs/commands.js"},
	{"mysqli", "php", "lab/drivers/programs/commands.php"},
}

// checkCommands tries the commands that a relay must understand. A direct run, without switchovers, validates each check.
func checkCommands(ctx context.Context, st *stage.Stage, routerAddr string) error {
	file := filepath.Join(st.Dir, "rows.txt")
	if err := os.WriteFile(file, []byte(strings.Repeat(strings.Repeat("x", 100)+"\n", loadedRows)), 0o600); err != nil {
		return err
	}
	if err := st.Exec(ctx, "CREATE TABLE loaded (id INT AUTO_INCREMENT PRIMARY KEY, line TEXT)"); err != nil {
		return err
	}
	var errs []error
	for _, p := range programs {
		for _, name := range []string{"change_user", "kill", "load_data"} {
			primary, err := st.HealthyPrimary(ctx)
			if err != nil {
				return err
			}
			c := check{st: st, interpreter: p.interpreter, args: []string{p.file, name}, file: file}
			for _, path := range []struct{ name, addr string }{{"direct", primary.MySQL}, {"router", routerAddr}} {
				result := "ok"
				if err := c.run(ctx, path.addr, p.name+"_"+name+"_"+path.name, path.addr == routerAddr); err != nil {
					result, errs = "FAILED", append(errs, fmt.Errorf("%s, %s, %s: %w", p.name, name, path.name, err))
				}
				fmt.Printf("%s, %s, %s: %s\n", p.name, name, path.name, result)
			}
		}
	}
	return errors.Join(errs...)
}

// check is one check of one program.
type check struct {
	st          *stage.Stage
	interpreter string
	args        []string
	file        string // for LOAD DATA LOCAL
}

// run uses two new accounts, whose passwords neither the router nor a server has seen.
func (c check) run(ctx context.Context, addr, user string, switchOver bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	login, err := c.st.NewLogin(ctx, addr, user)
	if err != nil {
		return err
	}
	other, err := c.st.NewLogin(ctx, addr, user+"2")
	if err != nil {
		return err
	}
	cmd := login.Command(ctx, c.interpreter, c.args...)
	cmd.Env = append(cmd.Env, "OTHER_USER="+other.User, "OTHER_PASSWORD="+other.Password, "LOAD_FILE="+c.file, fmt.Sprint("LOAD_ROWS=", loadedRows))
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	var output strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		fmt.Fprintln(&output, "   ", lines.Text())
		if lines.Text() != "switchover" {
			continue
		}
		if switchOver {
			if err := c.switchOver(ctx); err != nil {
				cancel()
				return errors.Join(err, cmd.Wait())
			}
		}
		fmt.Fprintln(in)
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w\n%s", err, &output)
	}
	return nil
}

func (c check) switchOver(ctx context.Context) error {
	if _, err := c.st.HealthyPrimary(ctx); err != nil {
		return err
	}
	_, err := c.st.Switchover(ctx)
	return err
}
