package commands

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"maps"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent"
	"ha/agent/restart/shutdown"
	"ha/agent/unattended"
	"ha/api"
	"ha/commands/takeover"
	"ha/config"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
)

func agentCommand() *cli.Command {
	return &cli.Command{
		Name:  "agent",
		Usage: "run the agent for this host's mysqld, or as a witness",
		Description: "Give the N initial hosts the same --join list and --bootstrap-expect N. They bootstrap a cluster\n" +
			"once all N are running and none belongs to a cluster. Without --bootstrap-expect, an agent\n" +
			"bootstraps a cluster only if it has no --join list. Flags override HA_CFG_* environment variables,\n" +
			"which override the configuration file (see docs/reference/configuration.md). SIGTERM stops the agent\n" +
			"and, except in a container, leaves mysqld running.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "configuration `FILE` (TOML)", EnvVars: []string{"HA_CONFIG"}},
			&cli.StringFlag{Name: "name", Usage: "name of this node (default: the host name)"},
			&cli.StringFlag{
				Name:  "listen",
				Usage: "`ADDRESS` to listen on, host[:port], TCP and UDP (default: 127.0.0.1:8801, or 0.0.0.0:8801 to join other hosts)",
			},
			&cli.StringFlag{
				Name:  "advertise",
				Usage: "`ADDRESS` that other agents connect to (default: same as --listen, or the host name if that is 0.0.0.0)",
			},
			&cli.StringSliceFlag{Name: "join", Usage: "`ADDRESS` of another agent, host[:port]; may be repeated"},
			&cli.StringFlag{Name: "bootstrap-expect", Usage: "bootstrap a cluster once all `N` initial hosts are running and none belongs to a cluster"},
			&cli.BoolFlag{Name: "found", Usage: "bootstrap a cluster on a mysqld that already has data"},
			&cli.BoolFlag{Name: "follow", Usage: "bootstrap a cluster on an existing replica, and replicate from its source until the cutover"},
			&cli.BoolFlag{Name: "check", Usage: "check this host for problems, suggest fixes and exit"},
			&cli.BoolFlag{Name: "hand-over", Usage: "have mysqld acknowledge commits in place of an agent that has died, and exit"},
			&cli.BoolFlag{Name: "print-config", Usage: "print the effective configuration, with flags and defaults applied, and exit"},
			&cli.StringFlag{Name: "secret-file", Usage: "`FILE` with the cluster's secret (see ha keygen)"},
			&cli.StringFlag{Name: "data-dir", Usage: "`DIR` for the node id and the Raft store"},
			&cli.StringFlag{Name: "runtime-dir", Usage: "`DIR` for the agent's lease file and Unix socket"},
			&cli.BoolFlag{Name: "witness", Usage: "run without a mysqld: vote only"},
			&cli.StringFlag{Name: "mysqld", Usage: "`PATH` of mysqld (default: the one in PATH)"},
			&cli.StringFlag{Name: "mysql-data-dir", Usage: "mysqld's data `DIR`; initialised if empty (default: the subdirectory mysql of --data-dir)"},
			&cli.StringFlag{Name: "mysql-host", Usage: "`ADDRESS` where mysqld listens (default: the host of --advertise)"},
			&cli.StringFlag{Name: "mysql-port", Usage: "mysqld's `PORT` (default: 3306)"},
			&cli.StringFlag{Name: "log-level", Usage: "debug, info, warn or error (default: info)"},
		},
		Action: runAgent,
	}
}

func runAgent(c *cli.Context) error {
	// Make a panic exit with SIGABRT. By default a panic exits with code 2, which for ha means
	// a configuration error, so systemd would not restart the agent.
	debug.SetTraceback("crash")
	cfg, err := agentConfig(c)
	if err != nil {
		return cmp.Or(host.NotMounted(&cfg), err)
	}
	if c.Bool("print-config") {
		if err := cfg.Print(c.App.Writer); err != nil || !c.Bool("check") {
			return err
		}
	}
	if c.Bool("check") {
		var d api.Diagnosis
		d.Add(doctor.CheckHost(c.Context, &cfg, c.String("config"))...)
		return printFindings(c, d, "no problems found: the agent can be started")
	}
	if c.Bool("hand-over") {
		return handOver(c, &cfg)
	}
	if err := host.CheckMounts(&cfg); err != nil {
		return err
	}
	log, flush := newLogger(raw(c.App.ErrWriter), cfg.Log)
	defer flush()
	defer catchSIGPIPE()()
	for _, d := range config.Warnings(c.String("config")) {
		log.Warn("suspicious configuration value", "where", d.Where, "what", d.Text, "next", d.Do)
	}
	if err := agent.Run(c.Context, cfg, log, version); err != nil && (c.Context.Err() == nil || errors.Is(err, shutdown.ErrNotStopped)) {
		return err
	}
	return nil // a requested shutdown is not an error
}

func handOver(c *cli.Context, cfg *config.Config) error {
	log, flush := newLogger(raw(c.App.ErrWriter), cfg.Log)
	defer flush()
	done, err := unattended.HandOver(c.Context, cfg, log)
	if err != nil {
		return err
	}
	_, err = io.WriteString(c.App.Writer, done+"\n")
	return err
}

// agentConfig loads the configuration file and applies the environment and the flags to it.
func agentConfig(c *cli.Context) (config.Config, error) {
	path := c.String("config")
	if c.Bool("hand-over") { // an operator runs it like any other command
		path = configPath(c)
	}
	cfg, err := config.LoadWithEnvironment(path)
	if err != nil {
		return config.Config{}, err
	}
	maps.DeleteFunc(cfg.Origin, func(key, _ string) bool { // an error in a flag must not name the variable that it overrides
		return c.IsSet(strings.NewReplacer("mysql.mysqld", "mysqld", ".", "-", "_", "-").Replace(key))
	})
	for flag, field := range map[string]*string{
		"name": &cfg.Name, "listen": &cfg.Listen, "advertise": &cfg.Advertise,
		"secret-file": &cfg.SecretFile, "data-dir": &cfg.DataDir, "runtime-dir": &cfg.RuntimeDir,
		"mysqld": &cfg.MySQL.Mysqld, "mysql-data-dir": &cfg.MySQL.DataDir, "mysql-host": &cfg.MySQL.Host,
		"log-level": &cfg.Log.Level,
	} {
		if c.IsSet(flag) {
			*field = c.String(flag)
		}
	}
	if c.IsSet("secret-file") {
		cfg.Secret = "" // the flag overrides a secret in the configuration file
	}
	if c.IsSet("join") {
		cfg.Join = c.StringSlice("join")
	}
	if c.IsSet("bootstrap-expect") {
		n, err := strconv.Atoi(strings.TrimSpace(c.String("bootstrap-expect")))
		if err != nil {
			return cfg, coded.Usage("--bootstrap-expect: %q is not a number", c.String("bootstrap-expect")).
				WithHint("Give the number of initial hosts, witnesses included.")
		}
		cfg.BootstrapExpect = n
	}
	if c.IsSet("witness") {
		cfg.Witness = c.Bool("witness")
	}
	cfg.Follow = c.Bool("follow")
	cfg.Found = c.Bool("found") || cfg.Follow
	if c.IsSet("mysql-port") {
		port, err := strconv.Atoi(strings.TrimSpace(c.String("mysql-port")))
		if err != nil || port < 1 || port > 65535 {
			return cfg, coded.Usage("--mysql-port: %q is not a port", c.String("mysql-port")).WithHint("Use 1 to 65535.")
		}
		cfg.MySQL.Port = port
	}
	cfg.SetDefaults()
	takeover.Resume(&cfg)
	return cfg, cfg.Validate()
}

// newLogger returns a logger that never blocks, even if its output is not being read. Call
// flush before exiting.
func newLogger(to io.Writer, cfg config.Log) (log *slog.Logger, flush func()) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(cfg.Level)); err != nil {
		level = slog.LevelInfo // Validate has already rejected an invalid level
	}
	opts := &slog.HandlerOptions{Level: level}
	w := newLogPipe(to, func(lost int) { log.Warn("log lines were dropped because the log was not being read", "lines", lost) })
	if cfg.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, opts)), w.Close
	}
	return slog.New(slog.NewTextHandler(w, opts)), w.Close
}
