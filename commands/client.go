package commands

import (
	"cmp"
	"context"
	"os"
	"os/user"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/size"
)

// findCluster locates the cluster that the --config and --addr flags select.
func findCluster(c *cli.Context) (locate.Cluster, error) {
	if err := checkTimeout(c); err != nil {
		return locate.Cluster{}, err
	}
	return locate.Find(locate.Options{Config: c.String("config"), Addr: c.String("addr")})
}

// clientOf returns a client for the API of the cluster's agents.
func clientOf(c *cli.Context) (*api.Client, error) {
	cluster, err := findCluster(c)
	if err != nil {
		return nil, err
	}
	return cluster.Client()
}

// withClient creates an API client and passes it to do, with a context that expires after --timeout.
func withClient(c *cli.Context, do func(ctx context.Context, client *api.Client) error) error {
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	return do(ctx, client)
}

// statusOf locates the cluster and returns it together with its current status.
func statusOf(c *cli.Context) (locate.Cluster, api.Status, error) {
	cluster, err := findCluster(c)
	if err != nil {
		return cluster, api.Status{}, err
	}
	client, err := cluster.Client()
	if err != nil {
		return cluster, api.Status{}, err
	}
	st, err := fetchStatus(c.Context, client, c.Duration("timeout"))
	return cluster, st, err
}

// throttle returns --throttle in bytes per second, or 0 for no limit.
func throttle(c *cli.Context, least int64) (int64, error) {
	text := c.String("throttle")
	if text == "" {
		return 0, nil
	}
	rate, err := size.Parse(text)
	if err != nil || rate < least {
		return 0, coded.Usage("--throttle: %q is not a rate", text).WithHint("Give at least %s per second, for example 50MB or 200MiB.", size.Text(least))
	}
	return rate, nil
}

// configPath returns the file that --config names, or else the first that exists in a default location.
func configPath(c *cli.Context) string {
	path := c.String("config")
	for _, usual := range locate.DefaultPaths() {
		if _, err := os.Stat(usual); path == "" && err == nil {
			path = usual
		}
	}
	return path
}

// hostConfig returns the configuration of this host's agent, with its defaults. If there is no
// configuration file, it uses the settings that a running agent has written for clients.
func hostConfig(c *cli.Context) (config.Config, error) {
	cfg, err := config.LoadWithEnvironment(cmp.Or(configPath(c), locate.Note()))
	if err != nil {
		return config.Config{}, err
	}
	cfg.SetDefaults()
	return cfg, nil
}

func checkTimeout(c *cli.Context) error {
	if d := c.Duration("timeout"); c.IsSet("timeout") && d <= 0 {
		return coded.Usage("--timeout: %s is not a positive duration", d).WithHint("Use something like 60s.")
	}
	return nil
}

// clientFlags returns the flags shared by all commands that contact the cluster.
func clientFlags(more ...cli.Flag) []cli.Flag { return timeoutFlags(locate.DefaultTimeout, more...) }

func timeoutFlags(timeout time.Duration, more ...cli.Flag) []cli.Flag {
	return append(more,
		&cli.StringFlag{Name: "addr", Usage: "`ADDRESS` of the agent to contact first, host[:port]"},
		&cli.StringFlag{Name: "config", Usage: "configuration `FILE` with the cluster's secret", EnvVars: []string{"HA_CONFIG"}},
		&cli.DurationFlag{Name: "timeout", Usage: "`TIME` to wait for an answer", Value: timeout},
	)
}

func fetchStatus(ctx context.Context, client *api.Client, timeout time.Duration) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var st api.Status
	_, err := client.Get(ctx, api.PathStatus, &st)
	return st, err
}

// operatorName returns user@host, which identifies the operator in events.
func operatorName() string {
	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name
}
