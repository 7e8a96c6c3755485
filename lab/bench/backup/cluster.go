package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/backup"
	"ha/commands/sandbox"
)

// largeRowShare is the part of the large file that holds rows.
const largeRowShare = 0.02

// up starts whatever is stopped in the sandbox, and waits until the cluster is healthy.
func (b *bench) up(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	binary, err := filepath.Abs(b.binary)
	if err != nil {
		return err
	}
	// An agent needs --found to bootstrap a cluster on existing data, and the sandbox has no option for it.
	wrapper := b.path("ha-found")
	if err := os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\nexec %q \"$@\" --found\n", binary), 0o700); err != nil {
		return err
	}
	box, _, err := sandbox.Up(ctx, sandbox.Options{Dir: b.dir, Binary: wrapper, Mysqld: b.mysqld, Witnesses: -1})
	if box != nil {
		b.box = box
	}
	return err
}

// down stops the sandbox and removes the backup schedule, so that the data can be reused.
func (b *bench) down(ctx context.Context) error {
	if b.box == nil {
		return nil
	}
	return errors.Join(b.box.Down(context.WithoutCancel(ctx), false, nil), b.configure(""))
}

// configure replaces the [backup] section of the agent's configuration. Empty settings remove it.
func (b *bench) configure(settings string) error {
	const section = "\n[backup]\n"
	old, err := os.ReadFile(b.nodeFile("ha.toml"))
	if err != nil {
		return err
	}
	text, _, _ := strings.Cut(string(old), section)
	if settings != "" {
		text += section + settings
	}
	return os.WriteFile(b.nodeFile("ha.toml"), []byte(text), 0o600)
}

func (b *bench) agentPID() (int, error) {
	pids := b.box.PIDs(node, "agent")
	if len(pids) != 1 {
		return 0, fmt.Errorf("%d agents are running instead of one", len(pids))
	}
	return pids[0], nil
}

// scheduled measures the agent's memory while it takes an encrypted backup of its own server and test-restores it.
func (b *bench) scheduled(ctx context.Context) error {
	if b.which == caseFiles {
		fmt.Printf("data: %d InnoDB tablespaces, which are the empty partitions of tables with up to %d partitions\n", b.files, partitions)
	} else {
		fmt.Printf("data: a system tablespace of %g GB, of which %g%% are sysbench rows and the rest unused pages\n", b.large, largeRowShare*100)
	}
	dir := b.path("scheduled")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	settings := fmt.Sprintf("schedule = \"@every 24h\"\nto = %q\nrecipients = [%q]\nidentity_file = %q\n", dir, b.recipient, b.path("key"))
	if err := b.configure(settings); err != nil {
		return err
	}
	if _, err := b.box.Kill(node, sandbox.KillAgent); err != nil {
		return err
	}
	if err := os.Truncate(b.box.AgentLog(node), 0); err != nil {
		return err
	}
	began := time.Now()
	if _, err := b.box.Start(ctx, node); err != nil {
		return err
	}
	pid, err := b.agentPID()
	if err != nil {
		return err
	}
	tested, err := b.awaitRestoreTest(ctx, backup.Dir(dir))
	if err != nil {
		return err
	}
	fmt.Printf("a scheduled backup of %.0f MB in %d files and its restore test took %.0f s\n",
		mb(tested.Bytes), tested.FileCount(), time.Since(began).Seconds())
	if b.which == caseFiles && tested.FileCount() < b.files || b.which == caseLarge && float64(tested.Bytes) < b.large*1e9 {
		return errors.New("the backup is smaller than the data")
	}
	b.judgeMemory("the agent", peakMemory(pid))
	return nil
}

// awaitRestoreTest returns the first backup in dir once the agent has restored it.
func (b *bench) awaitRestoreTest(ctx context.Context, dir backup.Dir) (tested backup.Stored, err error) {
	err = await(ctx, "the restore test", 30*time.Minute, func() (bool, error) {
		log, err := os.ReadFile(b.box.AgentLog(node))
		if err != nil {
			return false, err
		}
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, `msg="backup failed"`) || strings.Contains(line, `msg="backup not verified"`) {
				return false, errors.New(strings.TrimSpace(line))
			}
		}
		all, err := dir.Backups(ctx)
		if err != nil || len(all) == 0 {
			return false, err
		}
		tested = all[0]
		return tested.LastTest != nil, nil
	})
	if err == nil && (tested.LastTest.ChecksumsOnly || tested.LastTest.Damage != "") {
		err = fmt.Errorf("the restore test did not restore the backup: %+v", *tested.LastTest)
	}
	return tested, err
}
