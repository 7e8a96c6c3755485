package commands

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
)

func routerCredentialCommand() *cli.Command {
	return &cli.Command{
		Name:  "credential",
		Usage: "print the credential with which routers connect to the agents",
		Description: "Run it on a host that has the cluster's secret, and copy the output to the routers' hosts.\n" +
			"The credential does not reveal the secret. `ha secret rotate` invalidates it.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "secret-file", Usage: "`FILE` with the cluster's secret; default: the secret of the configuration"},
			&cli.StringFlag{Name: "config", Usage: "configuration `FILE` with the cluster's secret", EnvVars: []string{"HA_CONFIG"}},
		},
		Action: func(c *cli.Context) error {
			secret, err := secretForCredential(c)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.App.Writer, wire.DeriveKeys(secret).RouterCredential())
			return err
		},
	}
}

func secretForCredential(c *cli.Context) (string, error) {
	if path := c.String("secret-file"); path != "" {
		cfg := config.Config{SecretFile: path}
		err := cfg.ReadSecret()
		return cfg.Secret, err
	}
	cluster, err := locate.Find(locate.Options{Config: c.String("config")})
	if err == nil && cluster.Source == locate.NoConfiguration {
		err = coded.Usage("ha router credential: the cluster's secret was not found").
			WithHint("Run this on an agent's host, or give --secret-file or --config.")
	}
	return cluster.Secret, err
}
