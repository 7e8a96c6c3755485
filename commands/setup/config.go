package setup

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"ha/commands/takeover"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wire"
	"ha/mysqlctl/process"
)

// loadConfig reads the host's configuration and checks that it suits the request.
func (n *node) loadConfig() (err error) {
	n.cfg, err = config.Load(n.path(configFile))
	if err != nil {
		return err
	}
	written := n.cfg
	written.SecretPath = written.SecretFile
	text, _ := os.ReadFile(n.path(configFile)) // Load has just read it
	if string(text) == configText(&written) {
		n.generated = &written
	}
	n.cfg.DataDir = cmp.Or(n.cfg.DataDir, n.path(dataDir))
	n.cfg.SetDefaults()
	var differs string
	switch c := &n.cfg; {
	case n.Witness && !c.Witness:
		differs = "is not that of a witness"
	case n.moves() && n.generated == nil:
		differs = "has listen = " + short(c.Listen)
	case len(n.Join) > 0 && len(c.Join) == 0 && !n.member() && !n.mayRewrite():
		differs = "has no join, and would start a new cluster"
	case n.Restore != nil && len(c.Join) > 0:
		differs = "has join, but a restore starts a new cluster"
	default:
		return nil
	}
	return contradiction(differs)
}

func contradiction(differs string) error {
	return coded.Usage("the configuration %s %s", configFile, differs).WithHint("Edit the file, or remove it if the agent has not run yet.")
}

// mayRewrite reports whether the configuration is as setup wrote it, and has not been used.
func (n *node) mayRewrite() bool {
	state, _ := os.ReadDir(n.cfg.DataDir) // usually missing
	return n.generated != nil && len(state) == 0 && !n.restored() && !n.agentRuns
}

// moves reports whether the request has another address than the configuration.
func (n *node) moves() bool {
	return n.Listen != "" && config.WithPort(n.Listen, config.DefaultPort) != n.cfg.Listen
}

// planMove gives a generated configuration the requested address.
func (n *node) planMove(p *Plan) error {
	if !n.moves() {
		return nil
	}
	if _, runs := process.DataLockedBy(n.cfg.MySQL.DataDir); runs && n.member() {
		return coded.Refused(coded.CodeMysqldRunning, "mysqld still listens on the address of %s", short(n.cfg.Listen)).
			WithHint("Run `ha mysqld stop %s` first. If that address is gone already: ha step-down --stop-mysqld", n.cfg.Name)
	}
	n.generated.Listen = n.Listen
	text, dir := configText(n.generated), n.cfg.DataDir
	n.cfg = *n.generated
	n.cfg.DataDir = dir
	n.cfg.SetDefaults()
	p.add("stop the agent, and set listen = "+n.Listen+" in "+configFile, n.reconfiguring(agentUnit, configFile, text))
	return nil
}

// planJoin makes an existing configuration name the cluster that --join asks for, or refuses.
func (n *node) planJoin(p *Plan) error {
	var members []string
	for _, m := range n.cluster.Nodes {
		members = append(members, m.Address)
	}
	if len(n.Join) == 0 || n.member() || slices.ContainsFunc(n.cfg.Join, func(addr string) bool {
		return slices.Contains(slices.Concat(members, n.Join), config.WithPort(addr, config.DefaultPort))
	}) {
		return nil
	}
	if !n.mayRewrite() {
		return contradiction("has a join that names no host of the cluster at " + short(n.Join[0]))
	}
	if !slices.Contains(members, n.cfg.Listen) {
		members = append(members, n.cfg.Listen)
	}
	n.cfg.Join, n.generated.Join = members, members
	text := configText(n.generated)
	p.add("set join in "+configFile+":"+indented(text), writing(n.path(configFile), text))
	return nil
}

// RecordJoin ends a setup, whatever its result. If the configuration still lacks the requested join, it keeps
// `ha takeover` from starting a second cluster with it.
func (h *Host) RecordJoin(ctx context.Context, r Request) error {
	n, file := &node{Host: h}, takeover.JoinRequestFile(h.path(configFile))
	switch {
	case r.Router || n.loadConfig() != nil:
	case len(n.cfg.Join) > 0 || n.member():
		return os.RemoveAll(file)
	case len(r.Join) > 0:
		return writing(file, strings.Join(r.Join, ","))(ctx)
	}
	return nil
}

// planSecret finds the cluster's secret. It stays in n.cfg, so that checks can run before it is written.
func (n *node) planSecret(p *Plan) (err error) {
	c := &n.cfg
	path := c.SecretFile
	if path == "" || fsutil.MayExist(path) {
		if err := c.ReadSecret(); err != nil || n.SecretFile == "" {
			return err
		}
		given, err := n.secret("")
		if err == nil && given != c.Secret {
			return coded.Refused(coded.CodeWrongSecret, "this host already has another secret than %s", n.SecretFile).
				WithHint("Omit --secret-file to keep it, or remove %s if no cluster uses it.", path)
		}
		return err
	}
	text := "create the cluster's secret in "
	c.Secret = wire.NewSecret()
	c.SecretFile = ""
	c.SecretPath = path
	if n.SecretFile != "" || len(n.Join)+len(c.Join) > 0 || n.member() || n.Restore != nil && n.Restore.Replace {
		text = "store the cluster's secret in "
		c.Secret, err = n.secret("the cluster's secret (" + secretFile + " on its hosts)")
		if err != nil {
			return err
		}
	}
	p.add(text+path, writing(path, c.Secret+"\n"))
	return nil
}

// planConfig chooses the configuration of a host that has none.
func (n *node) planConfig(ctx context.Context, p *Plan) (err error) {
	c := &n.cfg
	dataHosts := 0
	for _, m := range n.cluster.Nodes {
		c.Join = append(c.Join, m.Address)
		if m.Role != "witness" {
			dataHosts++
		}
	}
	if c.Listen == "" {
		c.Listen, err = ownAddress(ctx, c.Join)
		if err != nil {
			return err
		}
	}
	if own := config.WithPort(c.Listen, config.DefaultPort); len(c.Join) > 0 && !slices.Contains(c.Join, own) {
		c.Join = append(c.Join, own) // the list stays valid if this host later gets the address of the only other entry
	}
	c.Acknowledge = c.Witness && dataHosts <= 2 && len(n.serverUnits(ctx)) == 0 // it needs the server's port
	text := configText(c)
	p.add("write "+configFile+":"+indented(text), writing(n.path(configFile), text))
	c.SetDefaults()
	return nil
}

func configText(c *config.Config) string {
	text := fmt.Sprintf("listen = %q\nsecret_file = %q\n", c.Listen, c.SecretPath)
	if len(c.Join) > 0 {
		var quoted []string
		for _, addr := range c.Join {
			quoted = append(quoted, strconv.Quote(short(addr)))
		}
		text += "join = [" + strings.Join(quoted, ", ") + "]\n"
	}
	if c.Witness {
		return text + fmt.Sprintf("witness = true\nacknowledge = %t\n", c.Acknowledge)
	}
	m := &c.MySQL
	text += fmt.Sprintf("\n[mysql]\nmysqld = %q\ndata_dir = %q\n", m.Mysqld, m.DataDir)
	if m.DefaultsFile != "" {
		text += fmt.Sprintf("defaults_file = %q\n", m.DefaultsFile)
	}
	if m.Port != 0 && m.Port != config.DefaultMySQLPort {
		text += fmt.Sprintf("port = %d\n", m.Port)
	}
	return text
}

func indented(file string) string {
	const indent = "\n      "
	return strings.NewReplacer("\n\n", indent, "\n", indent).Replace("\n" + strings.TrimSpace(file))
}
