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

// clientOf makes the client of a command with clientFlags.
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

// askAgents calls do with what a command that asks agents has: the time of --timeout, a client
// and the format of its answer, text or json.
func askAgents(c *cli.Context, text string, do func(ctx context.Context, client *api.Client, format string) error) error {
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

// show asks any agent for a document and prints it.
func show[T any](c *cli.Context, path string, doc *T, table func() string) error {
	return askAgents(c, "table", func(ctx context.Context, client *api.Client, format string) error {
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

// statusOf finds the cluster of a command that streams data, and asks it how it is.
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
	st, err := askStatus(c.Context, client, c.Duration("timeout"))
	return cluster, st, err
}

// throttle is the rate of --throttle in bytes per second; 0: there is none.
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

// hostConfig is that of this host's agent, from the usual places if none is named.
func hostConfig(path string) (config.Config, error) {
	for _, usual := range append(locate.UsualPlaces(), locate.Note()) {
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
