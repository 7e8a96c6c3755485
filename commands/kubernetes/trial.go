// This file tries a new image and new options on an empty server, before any member gets them.

package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/raftfsm"
)

const trialAddress = "127.0.0.1:8801"

// sizes matches valid values of the options that would make the trial need much memory or disk space.
var sizes = regexp.MustCompile(`(innodb.(?:buffer.pool.size|log.file.size|redo.log.capacity)=)\d+[KMGTkmgt]?"`)

// outward matches the variables with which the trial would act outside its pod.
var outward = regexp.MustCompile(`^HA_CFG_(NOTIFY|HOOKS|ADDRESS|VIP|BACKUP|ARCHIVE|JOIN)`)

func (j *Job) tryServer(ctx context.Context) error {
	if j.state.Metadata.Annotations[triedKey] == j.ServerChecksum {
		return nil
	}
	v, err := j.observe(ctx)
	if err != nil {
		return err
	}
	j.print("trying the image and the options on an empty server")
	tried, err := j.startServer(ctx)
	if err == nil {
		err = opensDataOf(tried, j.lastServer(ctx, v))
	}
	if err != nil {
		return coded.Refused(coded.CodeMysqldConfig, "no pod was changed, because the new server does not work: %w", err).
			WithHint("Correct the values, and repeat the Helm command.")
	}
	return j.record(ctx, triedKey, j.ServerChecksum)
}

func opensDataOf(next, running *raftfsm.Report) error {
	if running.Version != "" && (next.Flavor.Product != running.Flavor.Product || raftfsm.CompareVersions(next.Version, running.Version) < 0) {
		return fmt.Errorf("version %s cannot open the data of %s", next.Version, running.Version)
	}
	return nil
}

// trialEnvironment is the members' configuration with small sizes.
func trialEnvironment() (env []string) {
	for _, variable := range config.Environ() {
		if !outward.MatchString(variable) {
			env = append(env, sizes.ReplaceAllString(variable, `${1}128M"`))
		}
	}
	return env
}

// startServer runs a cluster of one node until it accepts writes, and returns the node's report.
func (j *Job) startServer(ctx context.Context) (*raftfsm.Report, error) {
	ctx, stop := context.WithTimeout(ctx, time.Duration(j.StallMinutes)*time.Minute)
	defer stop()
	own := wire.NewSecret()
	agent := self(ctx, "agent", "--name=trial", "--listen="+trialAddress, "--log-level=error")
	agent.Env = append(trialEnvironment(), "HA_CONTAINER=true", "HA_CFG_SECRET="+own)
	var log []byte
	var running sync.WaitGroup
	running.Go(func() {
		defer stop()
		log, _ = agent.CombinedOutput() // the log has the cause of an exit
	})
	defer func() { stop(); running.Wait() }()
	for wait.Sleep(ctx, pollInterval/2) {
		reply, _ := ask[api.Self](ctx, own, api.PathSelf, trialAddress) // empty while it starts
		switch r := reply.Report; {
		case r == nil:
		case r.DecodedStartError() != nil:
			return nil, errors.New(r.DecodedStartError().Text)
		case r.Mysqld == raftfsm.MysqldRunning && !r.ReadOnly && !r.SuperReadOnly:
			return r, nil
		}
	}
	running.Wait()
	return nil, errors.New(cmp.Or(strings.TrimSpace(string(log)), "it did not start in time"))
}
