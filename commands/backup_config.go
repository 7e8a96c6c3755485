package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/backup/s3"
	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
)

func backupConfigCommand() *cli.Command {
	return &cli.Command{
		Name: "config", Usage: "show or change the cluster's backup settings", ArgsUsage: "[NAME=VALUE...]",
		Description: "Sets the store, schedule, retention and recipients once, for all hosts. The coordinator gives\n" +
			"the work to a fit member. The names are those of [backup] and [archive] in ha.toml: s3, endpoint,\n" +
			"region, to, schedule, full_every, keep, recipients, compress, verify, interval, throttle and\n" +
			"without_rows. NAME= restores a default. credentials_file=FILE is read now, and stored encrypted.\n" +
			"Exit codes: 0 done, 2 invalid setting, 3 a host cannot use the store, 6 no agent answers.",
		Flags: clientFlags(
			&cli.BoolFlag{Name: "adopt", Usage: "take the settings from [backup] and [archive] in this host's configuration"},
			&cli.BoolFlag{Name: "off", Usage: "stop the cluster's backups, and stop expecting any; nothing is deleted"},
			outputFlag("text", "json"),
		),
		Action: configureBackups,
	}
}

func configureBackups(c *cli.Context) error {
	ask, credentialsFile, err := backupChange(c)
	if err != nil {
		return err
	}
	running, err := findRunning(c)
	if err != nil {
		return err
	}
	section, duty := settings.Of(&running.state, settings.Backup), api.BackupDutyOf(&running.state)
	reply := api.BackupSettings{Values: section.Values, Credentials: len(section.Sealed) > 0, Worker: running.state.Name(duty.Worker)}
	if len(ask.Values) == 0 && credentialsFile == nil && !ask.Off {
		if text := describeHosts(duty); text != "" {
			reply.Notes = []string{text}
		}
		if running.cutOff {
			reply.Notes = append(reply.Notes, "warning: the agent at "+running.addr+" knows no coordinator, so these settings may be out of date")
		}
		return printResult(c, reply, renderBackupSettings(reply))
	}
	ask.Credentials, err = storeCredentials(credentialsFile, ask.Values["s3"] != "" && len(section.Sealed) == 0)
	if err != nil {
		return err
	}
	streams, err := running.Stream()
	if err != nil {
		return err
	}
	defer streams.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(c.Context, api.BackupCheckTimeout+rpc.CoordinatorTimeout)
	defer cancel()
	if reply, err = rpc.Call[api.BackupSettings](ctx, streams, running.addr, api.PathBackupSettings, ask); err != nil {
		return err
	}
	if ask.Off && len(section.Values) > 0 {
		reply.Notes = append(reply.Notes, "to turn them on again: "+configCommandLine(section))
	}
	if ask.Replace {
		reply.Notes = append(reply.Notes, "the hosts now ignore their own settings for this store: remove them from ha.toml, except identity_file")
	}
	return printResult(c, reply, renderBackupSettings(reply))
}

// configCommandLine returns the command that sets the given settings.
func configCommandLine(section settings.Section) string {
	line := "ha backup config"
	for _, name := range config.SharedBackupKeys {
		if value := section.Values[name]; value != "" {
			line += " " + name + "=" + shellArgument(value)
		}
	}
	if len(section.Sealed) > 0 {
		line += " credentials_file=FILE"
	}
	return line
}

// backupChange returns the change that the command line asks for, and the credentials file if it names one.
func backupChange(c *cli.Context) (ask api.SetBackupSettings, credentialsFile *string, err error) {
	ask = api.SetBackupSettings{Values: map[string]string{}, Replace: c.Bool("adopt"), Off: c.Bool("off"), By: operatorName()}
	if ask.Off && (ask.Replace || c.NArg() > 0) {
		return ask, nil, coded.Usage("ha backup config: --off takes no settings").WithHint("Run it alone.")
	}
	if ask.Replace {
		cfg, err := hostConfig(c)
		if err != nil {
			return ask, nil, err
		}
		if cfg.Backup.Place() == "" {
			return ask, nil, coded.Usage("ha backup config: this host's configuration has neither backup.s3 nor backup.to").
				WithHint("Run --adopt on the host that takes the backups.")
		}
		ask.Values = cfg.SharedBackup()
		if cfg.Backup.CredentialsFile != "" {
			credentialsFile = &cfg.Backup.CredentialsFile
		}
	}
	for _, arg := range c.Args().Slice() {
		name, value, ok := strings.Cut(arg, "=")
		switch name = strings.TrimPrefix(strings.TrimPrefix(name, "backup."), "archive."); {
		case !ok:
			return ask, nil, coded.Usage("ha backup config: %q is not NAME=VALUE", arg).WithHint(`For example: keep=14d schedule="@every 6h"`)
		case name == "credentials_file":
			credentialsFile = &value
		default:
			ask.Values[name] = value
		}
	}
	return ask, credentialsFile, config.CheckMinutes(ask.Values)
}

// storeCredentials returns the credentials to store, or nil to leave them as they are. Without a file, a first bucket
// gets those of the environment, if there are any.
func storeCredentials(file *string, first bool) (text []byte, err error) {
	var credentials *s3.Credentials
	switch {
	case file == nil && !first:
		return nil, nil
	case file == nil:
		credentials, _ = s3.ReadCredentials("") // the agents may have their own
	case *file != "":
		if credentials, err = s3.ReadCredentials(*file); err != nil {
			return nil, err
		}
	}
	if credentials != nil && credentials.SessionToken != "" {
		return nil, coded.Usage("the credentials have a session token, so the backups would stop when it expires").
			WithHint("Give credentials_file=FILE with a permanent key or a credential_source, or credentials_file= to let each host use its own.")
	}
	return json.Marshal(credentials)
}

func renderBackupSettings(s api.BackupSettings) string {
	var b strings.Builder
	for _, name := range config.SharedBackupKeys {
		if value := s.Values[name]; value != "" {
			fmt.Fprintf(&b, "%s = %s\n", name, value)
		}
	}
	if s.Credentials {
		b.WriteString("the credentials are stored\n")
	}
	switch {
	case len(s.Values) == 0:
		b.WriteString("the cluster has no backup settings\n")
	case s.Worker != "":
		b.WriteString("\n" + s.Worker + " takes the backups and archives the logs\n")
	default:
		b.WriteString("\n`ha status` shows the recovery point, and `ha backup list` the backups\n")
	}
	if len(s.Values) > 0 && s.Values["keep"] == "" {
		b.WriteString("nothing is deleted until you set keep\n")
	}
	if len(s.Values) > 0 && s.Values["recipients"] == "" {
		b.WriteString("nothing is encrypted until you set recipients\n")
	}
	for _, note := range s.Notes {
		b.WriteString(note + "\n")
	}
	return b.String()
}
