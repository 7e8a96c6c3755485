package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab"
)

// fault is a failure to inject.
type fault struct {
	name  string
	lasts [2]time.Duration // minimum and maximum
	do    injector
}

// injector injects a fault and returns its undo function, which may be called after the host was rebooted.
type injector func(ctx context.Context, c *chaos, t targets) (undo func() error, err error)

// targets are the hosts by their roles at the time of the fault.
type targets struct {
	primary, replica, coordinator *lab.Host
	others                        []*lab.Host // all but the primary
}

func nothing() error { return nil }

var (
	short = [2]time.Duration{500 * time.Millisecond, 2 * time.Second}
	while = [2]time.Duration{3 * time.Second, 9 * time.Second}
)

// kill sends SIGKILL once.
func kill(kind string, whom func(targets) *lab.Host) injector {
	return func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		whom(t).Signal(kind, unix.SIGKILL)
		return nothing, nil
	}
}

// stop suspends processes until the fault is undone.
func stop(kind string, whom func(targets) *lab.Host) injector {
	return func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		h := whom(t)
		h.Signal(kind, unix.SIGSTOP)
		return func() error { h.Signal(kind, unix.SIGCONT); return nil }, nil
	}
}

// off powers a host off.
func off(whom func(targets) *lab.Host) injector {
	return func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		h := whom(t)
		return h.On, h.PowerOff()
	}
}

// offWithPrimary powers the primary and other hosts off at once. The primary has every row on its disk, so it
// returns last: its successor then has only what the ackers have synced.
func offWithPrimary(whom func(targets) []*lab.Host) injector {
	return func(ctx context.Context, c *chaos, t targets) (func() error, error) {
		return func() error {
			err := switchOn(whom(t))
			ctx, cancel := context.WithTimeout(ctx, successorTimeout)
			defer cancel()
			if _, err := c.scene.Load.AwaitOther(ctx, t.primary.Name, time.Now()); err != nil { // another fault may prevent it
				fmt.Printf("    no host took over while %s was off\n", t.primary.Name)
			}
			return errors.Join(err, t.primary.On())
		}, c.lab.PowerOff(append([]*lab.Host{t.primary}, whom(t)...)...)
	}
}

func switchOn(hosts []*lab.Host) (err error) {
	for _, h := range hosts {
		err = errors.Join(err, h.On())
	}
	return err
}

// lose drops packets. Undoing it heals the whole network.
func lose(losses func(targets) []lab.Loss) injector {
	return func(_ context.Context, c *chaos, t targets) (func() error, error) {
		return c.lab.Heal, c.lab.Lose(losses(t)...)
	}
}

func primary(t targets) *lab.Host     { return t.primary }
func replica(t targets) *lab.Host     { return t.replica }
func coordinator(t targets) *lab.Host { return t.coordinator }

// onDisk is the prefix of the names of disk faults.
const onDisk = "disk of the primary"

// successorTimeout is how long offWithPrimary keeps the primary off after the other hosts have returned.
const successorTimeout = 30 * time.Second

const (
	replicaAgentStopped = "agent of a replica stopped"
	twoHostsOff         = "hosts of the primary and a replica without power"
	allHostsOff         = "all hosts without power, the primary for longer"
)

// opening names the faults that every run begins with, each alone, because a short run does not reach all faults.
var opening = []string{replicaAgentStopped, twoHostsOff, allHostsOff}

// faults lists the faults of the cluster.
var faults = []fault{
	{"mysqld of the primary killed", short, kill(lab.Mysqld, primary)},
	{"mysqld of a replica killed", short, kill(lab.Mysqld, replica)},
	{"agent of the primary killed", short, kill(lab.Agent, primary)},
	{"agent of a replica killed", short, kill(lab.Agent, replica)},
	{"agent of the coordinator killed", short, kill(lab.Agent, coordinator)},
	{"agent of the primary killed for good", while, func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		err := t.primary.HoldAgent()
		t.primary.Signal(lab.Agent, unix.SIGKILL)
		return t.primary.StartAgent, err
	}},
	{"agent of the primary stopped", while, stop(lab.Agent, primary)},
	{replicaAgentStopped, while, stop(lab.Agent, replica)},
	{"agent of the coordinator stopped", while, stop(lab.Agent, coordinator)},
	{"agents of all but the primary stopped", while, func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		signal := func(sig unix.Signal) {
			for _, h := range t.others {
				h.Signal(lab.Agent, sig)
			}
		}
		signal(unix.SIGSTOP)
		return func() error { signal(unix.SIGCONT); return nil }, nil
	}},
	{"mysqld of the primary stopped", while, stop(lab.Mysqld, primary)},
	{"mysqld of a replica stopped", while, stop(lab.Mysqld, replica)},
	{"host of the primary without power", while, off(primary)},
	{"host of a replica without power", while, off(replica)},
	{twoHostsOff, short, offWithPrimary(func(t targets) []*lab.Host { return []*lab.Host{t.replica} })},
	{allHostsOff, short, offWithPrimary(func(t targets) []*lab.Host { return t.others })},
	{"all hosts without power", short, func(_ context.Context, c *chaos, _ targets) (func() error, error) {
		return func() error { return switchOn(c.lab.Hosts) }, c.lab.PowerOff(c.lab.Hosts...)
	}},
	{"primary cut off", while, func(_ context.Context, c *chaos, t targets) (func() error, error) {
		return c.lab.Heal, c.lab.Isolate(t.primary.Name)
	}},
	{"primary cut off with a client", while, func(_ context.Context, c *chaos, t targets) (func() error, error) {
		return c.lab.Heal, c.lab.Split([]string{t.primary.Name, c.lab.Clients[1].Name})
	}},
	{"replica cut off", while, func(_ context.Context, c *chaos, t targets) (func() error, error) {
		return c.lab.Heal, c.lab.Isolate(t.replica.Name)
	}},
	{"nothing reaches the primary", while, lose(func(t targets) []lab.Loss { return []lab.Loss{{To: t.primary.Name}} })},
	{"nothing of the primary reaches the others", while, lose(func(t targets) []lab.Loss { return []lab.Loss{{From: t.primary.Name}} })},
	{"replication ports cut", while, lose(func(t targets) (out []lab.Loss) {
		for _, o := range t.others {
			out = append(out, lab.Loss{From: t.primary.Name, To: o.Name, Port: 3306})
		}
		return out
	})},
	{"30 % of all packets lost", while, lose(func(targets) []lab.Loss { return []lab.Loss{{Share: 0.3}} })},
	{"90 % of the primary's packets lost", while, lose(func(t targets) []lab.Loss {
		return []lab.Loss{{From: t.primary.Name, Share: 0.9}, {To: t.primary.Name, Share: 0.9}}
	})},
	{"cable of the primary comes and goes", while, func(ctx context.Context, c *chaos, t targets) (func() error, error) {
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() {
			for ctx.Err() == nil {
				err := c.lab.Unplug(t.primary.Name)
				pause(ctx, 700*time.Millisecond)
				if err = errors.Join(err, c.lab.Plug(t.primary.Name)); err != nil {
					break
				}
				pause(ctx, 1300*time.Millisecond)
			}
			done <- c.lab.Plug(t.primary.Name)
		}()
		return func() error { cancel(); _ = <-done; return c.lab.Heal() }, nil
	}},
	{"disk of the primary full", while, func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		return func() error { return freed(t.primary) }, t.primary.Fill(lab.MySQLDisk)
	}},
	{"disk of the primary hangs", while, func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		return func() error { _ = t.primary.Thaw(lab.MySQLDisk); return nil }, t.primary.Freeze(lab.MySQLDisk)
	}},
	{"disk of the primary read-only", while, func(_ context.Context, _ *chaos, t targets) (func() error, error) {
		return func() error { return errors.Join(t.primary.PowerOff(), t.primary.On()) }, t.primary.ReadOnly(lab.MySQLDisk)
	}},
	{switchoverName, short, switchover},
}

func switchover(ctx context.Context, c *chaos, _ targets) (func() error, error) {
	c.switchovers = append(c.switchovers, c.switchover(ctx))
	return nothing, nil
}

// chooseFaults returns the faults whose names contain only.
func chooseFaults(only string, routers bool, more ...fault) ([]fault, error) {
	chosen := slices.Concat(faults, more)
	if routers {
		chosen = append(chosen, routerFaults...)
	}
	chosen = slices.DeleteFunc(chosen, func(f fault) bool { return !strings.Contains(f.name, only) })
	if !slices.ContainsFunc(chosen, func(f fault) bool { return !strings.HasPrefix(f.name, onDisk) }) {
		return nil, fmt.Errorf("-faults %q selects nothing, or only disk faults, which cannot overlap", only)
	}
	return chosen, nil
}

// freed undoes Fill, even if the host was powered off meanwhile.
func freed(h *lab.Host) error {
	if !h.Running() {
		return nil // heal removes the file once the host is back
	}
	return h.Free(lab.MySQLDisk)
}

// step is one entry of the sequence: a fault, or two that overlap.
type step struct {
	first, second *fault
	lasts         time.Duration // of the first
	after         time.Duration // delay between the first and the second
	secondLasts   time.Duration
}

func (s step) name() string {
	if s.second == nil {
		return s.first.name
	}
	return s.first.name + " + " + s.second.name
}

// sequence returns the fault generator for a seed: each fault once in random order, some overlapped by
// another, and so on. The opening faults come first.
func sequence(seed uint64, faults []fault) func() step {
	r := rand.New(rand.NewPCG(seed, 1))
	span := func(lasts [2]time.Duration) time.Duration {
		return lasts[0] + time.Duration(r.Int64N(int64(lasts[1]-lasts[0]+1)))
	}
	var first, rest []int
	for _, i := range r.Perm(len(faults)) {
		if slices.Contains(opening, faults[i].name) {
			first = append(first, i)
		} else {
			rest = append(rest, i)
		}
	}
	alone, steps := slices.Concat(first, rest), 0
	return func() step {
		if len(alone) == 0 {
			alone = r.Perm(len(faults))
		}
		b := &faults[alone[0]]
		alone = alone[1:]
		s := step{first: b, lasts: span(b.lasts)}
		steps++
		if steps > len(first) && r.IntN(5) < 2 {
			s.second = other(b, faults, r)
			s.after = time.Duration(r.Int64N(int64(s.lasts)))
			s.secondLasts = span(s.second.lasts)
		}
		return s
	}
}

// other chooses a fault to overlap with b. It never combines two disk faults, because filling
// a frozen disk would hang.
func other(b *fault, faults []fault, r *rand.Rand) *fault {
	for {
		o := &faults[r.IntN(len(faults))]
		if !strings.HasPrefix(b.name, onDisk) || !strings.HasPrefix(o.name, onDisk) {
			return o
		}
	}
}

// findTargets returns the hosts by their current roles.
func (c *chaos) findTargets(st api.Status) (targets, error) {
	var t targets
	for _, h := range c.lab.Hosts {
		switch {
		case h.Name == st.Primary:
			t.primary = h
		default:
			t.others = append(t.others, h)
		}
		if h.Name == st.Coordinator {
			t.coordinator = h
		}
	}
	data := slices.DeleteFunc(slices.Clone(t.others), func(h *lab.Host) bool { return h.Witness })
	if t.primary == nil || t.coordinator == nil || len(data) == 0 {
		return t, fmt.Errorf("no target for the fault: primary %q, coordinator %q", st.Primary, st.Coordinator)
	}
	t.replica = data[c.rand.IntN(len(data))]
	return t, nil
}
