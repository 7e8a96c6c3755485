package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ha/api"
	"ha/api/routing"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/router"
)

const (
	routerUnit     = "ha-router.service"
	routerState    = "/var/lib/ha-router/router.json"
	agentSetting   = "HA_ROUTER_AGENT="
	moveHint       = "To move it: systemctl stop ha-router; rm -f " + routerState + " " + routerFile + ". Then run the command again."
	credentialHint = "Give the output of `ha router credential` on a host of the cluster. A router's host never gets the cluster's secret."
)

func (h *Host) planRouter(ctx context.Context, r Request) (*Plan, error) {
	if err := h.requireUnits(ctx, routerUnit); err != nil {
		return nil, err
	}
	p := new(Plan)
	stored, _ := os.ReadFile(h.path(credentialFile)) // both are missing on a new host
	old, _ := os.ReadFile(h.path(routerFile))
	credential, agents := string(stored), setting(string(old), agentSetting)
	reachesAgents := func() bool { return agents != "" && tryCredential(ctx, credential, strings.Split(agents, ",")) == nil }
	err := tryCredential(ctx, credential, r.Join)
	if coded.CodeOf(err) == coded.CodeWrongSecret { // also after `ha secret rotate`
		if reachesAgents() {
			return nil, coded.Refused(coded.CodeOtherCluster, "this router belongs to the cluster at %s, which still runs", agents).
				WithHint(moveHint)
		}
		if credential, err = r.secret("the output of `ha router credential`"); err == nil {
			err = tryCredential(ctx, credential, r.Join)
		}
		p.add("store the router's credential in "+credentialFile, h.reconfiguring(routerUnit, credentialFile, credential+"\n"))
	}
	if err != nil {
		return nil, err
	}
	wanted := sync.OnceValue(func() routing.Cluster { return clusterAt(ctx, credential, r.Join) })
	if err := h.checkRouterCluster(wanted); err != nil {
		return nil, err
	}
	reachesWanted := func() bool { // a replaced cluster accepts the same credential
		return reachesAgents() && clusterAt(ctx, credential, strings.Split(agents, ",")).ID == wanted().ID
	}
	if len(old) > 0 && !h.routerHasLearned(r.Join) && !reachesWanted() { // as after a restore at other addresses
		p.add("add "+strings.Join(r.Join, ", ")+" to the agents in "+routerFile, h.reconfiguring(routerUnit, routerFile, withAgents(string(old), r.Join)))
	}
	listen, err := h.planRouterFile(p, r)
	if err != nil {
		return nil, err
	}
	if len(p.Steps) > 0 || !h.started(ctx, routerUnit) {
		text := "enable and start " + routerUnit
		if len(p.Steps) > 0 && h.unit(ctx, routerUnit).running() {
			text = "restart " + routerUnit + ", which closes its sessions"
		}
		p.add(text, func(ctx context.Context) error {
			if err := h.switchUnits(ctx, "enable", "--now", routerUnit); err != nil {
				return unitFailure(ctx, routerUnit, "does not start ("+err.Error()+")")
			}
			return nil
		})
	}
	p.finish = func(context.Context) (string, error) {
		if h.unit(ctx, routerUnit).active != "active" {
			return "", unitFailure(ctx, routerUnit, "does not run")
		}
		return "the router is set up: point applications at " + listen + ", and give their units After=" + routerUnit + "\n", nil
	}
	return p, nil
}

// checkRouterCluster refuses a cluster that the router would not use. Clusters with one secret accept the same credential.
func (h *Host) checkRouterCluster(ask func() routing.Cluster) error {
	var known struct{ Cluster routing.Cluster }
	state, _ := os.ReadFile(h.path(routerState))
	_ = json.Unmarshal(state, &known) // the router also ignores a missing or damaged file
	if own := known.Cluster.ID; own != "" {
		if c := ask(); c.ID != "" && c.ID != own && !slices.Contains(c.Replaces, own) {
			return coded.Refused(coded.CodeOtherCluster, "this router belongs to cluster %s, and would not use cluster %s", own, c.ID).WithHint(moveHint)
		}
	}
	return nil
}

// clusterAt returns the cluster that the agents show to a router, or the zero value if none does.
func clusterAt(ctx context.Context, text string, agents []string) (c routing.Cluster) {
	raw, err := dialAsRouter(ctx, text, agents)
	if err != nil {
		return c
	}
	defer raw.Close()
	conn := routing.ToAgent(raw)
	err = conn.Send(routing.FromRouter{Protocol: routing.Protocol, Status: &api.RouterStatus{Name: "ha setup"}})
	for end := time.Now().Add(askTimeout); err == nil && c.ID == "" && time.Now().Before(end); {
		var m routing.FromAgent
		if m, err = conn.Receive(); m.View != nil {
			c = m.View.Cluster
		}
	}
	return c
}

// routerHasLearned reports whether the router knows one of the agents as a member of its cluster.
func (h *Host) routerHasLearned(agents []string) bool {
	state, _ := os.ReadFile(h.path(routerState)) // missing until it has reached an agent
	return slices.ContainsFunc(agents, func(addr string) bool { return strings.Contains(string(state), strconv.Quote(addr)) })
}

// planRouterFile plans the router's settings, unless it has some, and returns where it listens.
func (h *Host) planRouterFile(p *Plan, r Request) (listen string, err error) {
	old, err := os.ReadFile(h.path(routerFile))
	if errors.Is(err, os.ErrNotExist) {
		listen = cmp.Or(r.Listen, router.DefaultListen)
		text := agentSetting + strings.Join(r.Join, ",") + "\nHA_ROUTER_LISTEN=" + listen + "\n"
		p.add("write "+routerFile+":"+indented(text), writing(h.path(routerFile), text))
		return listen, nil
	}
	listen = cmp.Or(setting(string(old), "HA_ROUTER_LISTEN="), router.DefaultListen)
	if err == nil && r.Listen != "" && r.Listen != listen {
		err = coded.Usage("%s makes the router listen on %s", routerFile, listen).WithHint("Edit the file, and run: systemctl restart ha-router")
	}
	return listen, err
}

// setting returns the value that follows a prefix in the router's file.
func setting(file, prefix string) (value string) {
	for line := range strings.Lines(file) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			value = strings.Trim(rest, "\"' \n")
		}
	}
	return value
}

// withAgents returns the router's file with further agents.
func withAgents(file string, agents []string) string {
	all := slices.Concat(agents, strings.Fields(strings.ReplaceAll(setting(file, agentSetting), ",", " ")))
	slices.Sort(all)
	others := slices.DeleteFunc(slices.Collect(strings.Lines(file)), func(line string) bool { return strings.HasPrefix(line, agentSetting) })
	return agentSetting + strings.Join(slices.Compact(all), ",") + "\n" + strings.Join(others, "")
}

// tryCredential succeeds if one of the agents accepts the credential.
func tryCredential(ctx context.Context, text string, agents []string) error {
	conn, err := dialAsRouter(ctx, text, agents)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

func dialAsRouter(ctx context.Context, text string, agents []string) (net.Conn, error) {
	credential, err := wire.ParseCredential(text)
	if err != nil {
		return nil, coded.Refused(coded.CodeWrongSecret, "%w", err).WithHint(credentialHint)
	}
	for _, addr := range agents {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		conn, failed := credential.Dial(ctx, nil, config.WithPort(addr, config.DefaultPort))
		cancel()
		if failed == nil {
			return conn, nil
		}
		err = errors.Join(err, failed)
	}
	if errors.Is(err, wire.ErrWrongCredential) {
		return nil, coded.Refused(coded.CodeWrongSecret, "%w", err).WithHint(credentialHint)
	}
	return nil, unreachable(strings.Join(agents, ", "), err)
}
