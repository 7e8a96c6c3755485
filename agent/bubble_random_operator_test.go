package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/raftfsm"
)

var operations = []randomStep{
	{"restart the agent", 3, (*bubbleHost).alive, (*history).restartAgent},
	{"restart mysqld", 2, serves, (*history).restartMysqld},
	{"restart the container", 2, serves, (*history).restartContainer},
	{"switch over", 3, hasServer, (*history).switchOver},
	{"fail over", 1, nil, (*history).failOver},
	{"rebuild", 1, hasServer, (*history).rebuild},
	{"change acks_by", 2, nil, func(h *history, _ *bubbleHost) { h.set("acks_by", pick(h, "agent", "agent", "auto", "mysqld")) }},
	{"change availability", 1, nil, func(h *history, _ *bubbleHost) { h.set("availability", pick(h, "strict", "available")) }},
	{"replace the host", 1, hasServer, (*history).replace},
}

// stopTimeout is how long systemd lets an agent stop.
const stopTimeout = 90 * time.Second

func (h *history) stopAgents(hosts ...*bubbleHost) {
	for _, host := range hosts {
		host.stop()
	}
	for _, host := range hosts {
		select {
		case <-host.done:
		case <-time.After(stopTimeout):
			h.t.Fatalf("%v: the agent on %s does not stop", h.now(), host.name)
		}
		host.kill()
	}
}

func (h *history) restartAgent(host *bubbleHost) {
	h.stopAgents(host)
	h.boot(host)
}

// restartMysqld sends the request of `ha mysqld restart`, and does not wait for its end.
func (h *history) restartMysqld(host *bubbleHost) {
	h.ask(func(ctx context.Context, c *bubbleHost) error {
		request := api.AskMysqld{Node: string(host.env.ID), Do: api.MysqldRestart, ID: h.now().String(), By: "the test"}
		_, err := rpc.Call[api.MysqldDone](ctx, c.env.HTTP, host.cfg.Listen, api.PathMysqld, request)
		return err
	})
}

// restartContainer stops mysqld with its agent, and kills both after the grace period.
func (h *history) restartContainer(host *bubbleHost) {
	const grace = 30 * time.Second
	ctx, cancel := context.WithTimeout(h.t.Context(), grace)
	defer cancel()
	if err := host.early.restart.StopForExit(ctx, grace); err != nil {
		h.note("not stopped: %v", err)
	}
	host.db.Crash()
	h.restartAgent(host)
}

// ask sends an operator's request to the coordinator, which may refuse it.
func (h *history) ask(request func(context.Context, *bubbleHost) error) (accepted bool) {
	c, _ := h.coordinator()
	if c == nil {
		h.note("there is no coordinator")
		return false
	}
	ctx, cancel := context.WithTimeout(h.t.Context(), 10*time.Second)
	defer cancel()
	err := request(ctx, c)
	if err != nil {
		h.note("refused: %v", err)
	}
	return err == nil
}

func (h *history) switchOver(to *bubbleHost) {
	h.ask(func(ctx context.Context, c *bubbleHost) error {
		_, err := c.conn.Coordinator.Switchover(ctx, api.Ask{Node: to.name})
		return err
	})
}

func (h *history) failOver(*bubbleHost) {
	h.ask(func(ctx context.Context, c *bubbleHost) error {
		_, err := c.conn.Coordinator.Failover(ctx, api.Ask{})
		return err
	})
}

func (h *history) rebuild(host *bubbleHost) {
	h.ask(func(ctx context.Context, c *bubbleHost) error {
		_, err := c.conn.Coordinator.AskRebuild(ctx, api.AskRebuild{Node: host.name})
		return err
	})
}

func (h *history) set(key, value string) {
	h.note("set %s=%s", key, value)
	h.ask(func(ctx context.Context, c *bubbleHost) error {
		_, err := c.conn.Coordinator.SetPolicy(ctx, api.SetPolicy{Set: []string{key + "=" + value}})
		return err
	})
}

// replace removes a replica from a healthy cluster, and adds an empty host. Later faults meet that host while it joins.
func (h *history) replace(host *bubbleHost) {
	h.calm()
	removing := h.ask(func(ctx context.Context, c *bubbleHost) error {
		_, err := c.conn.Coordinator.Remove(ctx, api.Ask{Node: host.name})
		return err
	})
	if !removing {
		return
	}
	h.within(time.Minute, host.name+" is removed", func() (bool, string) {
		c, s := h.coordinator()
		isHost := func(m raftfsm.Member) bool { return m.Name == host.name }
		return c != nil && c != host && !slices.ContainsFunc(s.Members, isHost), fmt.Sprint(s.Members)
	})
	host.kill()
	host.db.Crash()
	h.members = h.membersExcept(host)
	h.addHost(false)
}
