package bare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"ha/lab/stage"
)

// awaitTimeout is how long a manager may take to change the primary or repoint the replicas.
const awaitTimeout = 2 * time.Minute

// Whole returns the writable server if the other two replicate from it.
func (b *Cluster) Whole(ctx context.Context) (*Server, error) {
	primary, err := b.Open(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range b.Servers {
		if s == primary {
			continue
		}
		var from, receives, applies string
		err := s.DB.QueryRowContext(ctx, "SELECT c.HOST, s.SERVICE_STATE, a.SERVICE_STATE FROM performance_schema.replication_connection_configuration c"+
			" JOIN performance_schema.replication_connection_status s USING (CHANNEL_NAME) JOIN "+
			"performance_schema.replication_applier_status a USING (CHANNEL_NAME)").
			Scan(&from, &receives, &applies)
		if err != nil {
			return nil, fmt.Errorf("%s does not replicate: %w", s.Name, err)
		}
		if from != primary.IP || receives != "ON" || applies != "ON" {
			return nil, fmt.Errorf("%s replicates from %s (%s, %s), and %s is writable", s.Name, from, receives, applies, primary.Name)
		}
	}
	return primary, nil
}

// Open returns the writable server.
func (b *Cluster) Open(ctx context.Context) (*Server, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var open *Server
	for _, s := range b.Servers {
		var closed bool
		if s.DB.QueryRowContext(ctx, "SELECT @@global.read_only").Scan(&closed) != nil || closed {
			continue
		}
		if open != nil {
			return nil, fmt.Errorf("%s and %s are writable", open.Name, s.Name)
		}
		open = s
	}
	if open == nil {
		return nil, errors.New("no server is writable")
	}
	return open, nil
}

// Await retries try until it succeeds.
func Await(ctx context.Context, try func(context.Context) error) error {
	return stage.Await(ctx, awaitTimeout, try)
}

// Program is a running process that manages the servers.
type Program struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

// Run starts a program in dir and logs there. The program is stopped with the servers.
func (b *Cluster) Run(dir, path string, args ...string) (*Program, error) {
	p := &Program{cmd: exec.Command(path, args...), log: filepath.Join(dir, "log"), exited: make(chan struct{})}
	log, err := os.Create(p.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p.cmd.Dir = dir
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { _ = p.cmd.Wait(); close(p.exited) }()
	b.programs = append(b.programs, p)
	return p, nil
}

// Explain adds the end of the log to an error.
func (p *Program) Explain(err error) error {
	if err == nil {
		return nil
	}
	text, readErr := os.ReadFile(p.log)
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	return fmt.Errorf("%w\n%s", err, text[max(0, len(text)-2000):])
}

// Signal sends a signal to the program.
func (p *Program) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

func (p *Program) close() {
	_ = p.cmd.Process.Kill()
	<-p.exited
}
