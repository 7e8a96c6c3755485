package commands

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"ha/internal/wire"
)

func keygenCommand() *cli.Command {
	return &cli.Command{
		Name:  "keygen",
		Usage: "print a new cluster secret",
		Description: "Store it in a file that only the agent can read, the same on every host:\n" +
			"\n" +
			"    (umask 077; ha keygen > /etc/ha/secret)",
		Action: func(c *cli.Context) error {
			if _, err := fmt.Fprintln(c.App.Writer, wire.NewSecret()); err != nil {
				return err
			}
			fmt.Fprintln(c.App.ErrWriter, "Keep the secret in a file that only the agent can read (chmod 600), the same on every host of the\n"+
				"cluster, and give the agent its path: secret_file or --secret-file, or http.token_file for an HTTP token.")
			return nil
		},
	}
}
