package commands

import (
	"context"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
	"ha/config"
	"ha/internal/size"
)

// clientOf returns a client for the agents' API, configured by the --config and --addr flags.
func clientOf(c *cli.Context) (*api.Client, error) {
	if err := checkTimeout(c); err != nil {
		return nil, err
	}
	cluster, err := locate.Find(locate.Options{Config: c.String("config"), Addr: c.String("addr")})
	if err != nil {
		return nil, err
	}
	return cluster.Client()
}

// withClient calls do with a context limited by --timeout, an API client and the output format.
// text is the name of the command's default format; the alternative is json.
func withClient(c *cli.Context, text string, do func(ctx context.Context, client *api.Client, format string) error) error {
	format, err := output(c, text, "json")
	if err != nil {
		return err
	}
	client, err := clientOf(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	return do(ctx, client, format)
}

func isTerminalInput(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && isTerminal(f)
}

// show fetches the API path from any agent into doc, and prints it as JSON or as a table.
func show[T any](c *cli.Context, path string, doc *T, table func() string) error {
	return withClient(c, "table", func(ctx context.Context, client *api.Client, format string) error {
		if _, err := client.Get(ctx, path, doc); err != nil {
			return err
		}
		if format == "json" {
			return printJSON(c.App.Writer, doc)
		}
		_, err := io.WriteString(c.App.Writer, table())
		return err
	})
}

// statusOf locates the cluster and fetches its status, for commands that stream data.
func statusOf(c *cli.Context) (locate.Cluster, api.Status, error) {
	if err := checkTimeout(c); err != nil {
		return locate.Cluster{}, api.Status{}, err
	}
	cluster, err := locate.Find(locate.Options{Config: c.String("config"), Addr: c.String("addr")})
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
		return 0, coded.Usage("--throttle: %q is not a rate", text).WithHint("Give bytes per second, %s at least: 50MB, 200MiB.", size.Text(least))
	}
	return rate, nil
}

// hostConfig loads this host's agent configuration, from the default locations if path is empty.
func hostConfig(path string) (config.Config, error) {
	for _, usual := range append(locate.DefaultPaths(), locate.Note()) {
		if _, err := os.Stat(usual); path == "" && err == nil {
			path = usual
		}
	}
	var cfg config.Config
	if path != "" {
		var err error
		if cfg, err = config.Load(path); err != nil {
			return cfg, err
		}
	}
	cfg.SetDefaults()
	return cfg, nil
}
