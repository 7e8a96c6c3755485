package commands

import (
	"runtime/debug"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/size"
	"ha/router"
)

func routerCommand() *cli.Command {
	env := func(name string) []string { return []string{"HA_ROUTER_" + name} }
	return &cli.Command{
		Name:  "router",
		Usage: "route this host's applications to the primary, and keep their sessions when it changes",
		Description: "Run it on the application's host, and connect to it as if it were MySQL (see docs/guides/router.md).\n" +
			"An address that contains a slash is a Unix socket. Each flag has an environment variable, such as\n" +
			"HA_ROUTER_READ_LISTEN for --read-listen, in which commas separate several addresses.\n" +
			"SIGTERM stops the router when the open transactions have ended; a second signal stops it at once.",
		Flags: []cli.Flag{
			&cli.StringSliceFlag{Name: "agent", EnvVars: env("AGENT"), Usage: "`ADDRESS` of an agent, host[:port]; may be repeated"},
			&cli.StringFlag{Name: "credential-file", EnvVars: env("CREDENTIAL_FILE"), Usage: "`FILE` with the output of ha router credential"},
			&cli.StringSliceFlag{
				Name:    "listen",
				EnvVars: env("LISTEN"),
				Usage:   "`ADDRESS` to listen on for connections to the primary; may be repeated (default: " + router.DefaultListen + ")",
			},
			&cli.StringSliceFlag{
				Name:    "read-listen",
				EnvVars: env("READ_LISTEN"),
				Usage:   "`ADDRESS` to listen on for connections to the replicas; may be repeated",
			},
			&cli.StringFlag{Name: "http", EnvVars: env("HTTP"), Usage: "`ADDRESS` that serves /health and /metrics"},
			&cli.BoolFlag{Name: "allow-remote", EnvVars: env("ALLOW_REMOTE"), Usage: "allow listening on addresses other than loopback, as in a container"},
			&cli.DurationFlag{Name: "max-lag", EnvVars: env("MAX_LAG"), Value: router.DefaultMaxLag, Usage: "use only replicas that are at most `TIME` behind"},
			&cli.BoolFlag{Name: "read-fallback", EnvVars: env("READ_FALLBACK"), Usage: "route the read port to the primary while no replica can be used"},
			&cli.DurationFlag{
				Name:    "wait",
				EnvVars: env("WAIT"),
				Value:   router.DefaultWait,
				Usage:   "`TIME` that a client waits for a server before it gets an error",
			},
			&cli.BoolFlag{
				Name:    "hide-crashes",
				EnvVars: env("HIDE_CRASHES"),
				Value:   true,
				Usage:   "repeat statements that a crash left without effect, and report a lost transaction as error 1213; =false turns it off",
			},
			&cli.BoolFlag{
				Name:    "resolve-commits",
				EnvVars: env("RESOLVE_COMMITS"),
				Value:   true,
				Usage:   "answer a commit that a crash interrupted, if its outcome can be proven; =false turns it off",
			},
			&cli.IntFlag{
				Name:    "max-connections",
				EnvVars: env("MAX_CONNECTIONS"),
				Value:   router.DefaultMaxConnections,
				Usage:   "maximum `NUMBER` of client connections",
			},
			&cli.StringFlag{Name: "max-packet", EnvVars: env("MAX_PACKET"), Value: "1GiB", Usage: "`SIZE` of the largest command that a client may send"},
			&cli.StringFlag{Name: "server-tls", EnvVars: env("SERVER_TLS"), Value: "verify", Usage: "`MODE` of TLS to the servers: verify or off"},
			&cli.StringFlag{Name: "tls-cert", EnvVars: env("TLS_CERT"), Usage: "PEM `FILE` with the certificate that clients see (default: a self-signed one)"},
			&cli.StringFlag{Name: "tls-key", EnvVars: env("TLS_KEY"), Usage: "PEM `FILE` with the key of --tls-cert"},
			&cli.StringFlag{Name: "name", EnvVars: env("NAME"), Usage: "`NAME` of this router in ha status (default: the host name)"},
			&cli.StringFlag{Name: "state-dir", EnvVars: env("STATE_DIR"), Usage: "`DIR` in which the router remembers the cluster between runs"},
			&cli.DurationFlag{
				Name:    "stop-timeout",
				EnvVars: env("STOP_TIMEOUT"),
				Value:   router.DefaultStopTimeout,
				Usage:   "`TIME` that open transactions get when the router stops",
			},
			&cli.IntFlag{Name: "threads", EnvVars: env("THREADS"), DefaultText: "half of them", Usage: "`NUMBER` of cores to use"},
			&cli.StringFlag{Name: "log-level", EnvVars: env("LOG_LEVEL"), Value: "info", Usage: "`LEVEL` of the log: debug, info, warn or error"},
		},
		Subcommands: []*cli.Command{routerCredentialCommand()},
		Action:      runRouter,
	}
}

func runRouter(c *cli.Context) error {
	debug.SetTraceback("crash") // see runAgent
	o, err := routerOptions(c)
	if err != nil {
		return err
	}
	level := c.String("log-level")
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, level) {
		return coded.Usage("--log-level: unknown level %q", level).WithHint("Use debug, info, warn or error.")
	}
	log, flush := newLogger(raw(c.App.ErrWriter), config.Log{Level: level})
	defer flush()
	defer catchSIGPIPE()()
	return router.Run(c.Context, o, log, version)
}

func routerOptions(c *cli.Context) (router.Options, error) {
	o := router.Options{
		Name: c.String("name"), Agents: addressList(c, "agent"), CredentialFile: c.String("credential-file"), StateDir: c.String("state-dir"),
		Listen: addressList(c, "listen"), ReadListen: addressList(c, "read-listen"), HTTP: c.String("http"), AllowRemote: c.Bool("allow-remote"),
		MaxLag: c.Duration("max-lag"), ReadFallback: c.Bool("read-fallback"), Wait: c.Duration("wait"), StopTimeout: c.Duration("stop-timeout"),
		HideCrashes: c.Bool("hide-crashes"), ResolveCommits: c.Bool("resolve-commits"),
		ServerTLS: c.String("server-tls") == "verify", TLSCert: c.String("tls-cert"), TLSKey: c.String("tls-key"),
	}
	if !c.IsSet("listen") {
		o.Listen = []string{router.DefaultListen}
	}
	if mode := c.String("server-tls"); !o.ServerTLS && mode != "off" {
		return o, coded.Usage("--server-tls: unknown mode %q", mode).WithHint("Use verify or off.")
	}
	// These defaults depend on the host, so the router chooses them.
	for flag, field := range map[string]*int{"max-connections": &o.MaxConnections, "threads": &o.Threads} {
		if !c.IsSet(flag) {
			continue
		}
		*field = c.Int(flag)
		if *field < 1 {
			return o, coded.Usage("--%s: %d is not positive", flag, *field).WithHint("Use 1 or more, or omit the flag.")
		}
	}
	var err error
	o.MaxPacket, err = size.Parse(c.String("max-packet"))
	if err != nil {
		return o, coded.Usage("--max-packet: %w", err)
	}
	return o, nil
}

// addressList returns the values of a repeatable flag, each of which may be a list with commas.
func addressList(c *cli.Context, flag string) []string {
	var all []string
	for address := range strings.SplitSeq(strings.Join(c.StringSlice(flag), ","), ",") {
		if address = strings.TrimSpace(address); address != "" {
			all = append(all, address)
		}
	}
	return all
}
