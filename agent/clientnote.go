package agent

import (
	"fmt"
	"os"
	"path/filepath"

	"ha/api/locate"
)

// noteForClients has the commands on this host find an agent that was started with flags only:
// no configuration file tells them its address and its secret.
func (a *Agent) noteForClients() error {
	path := filepath.Join(a.cfg.RuntimeDir, locate.NoteFile)
	if a.cfg.Secret != "" && a.cfg.SecretPath == "" { // it is in a configuration file, and is not copied out of there
		_ = os.Remove(path)
		return nil
	}
	text := fmt.Sprintf("# Written by the agent, for the commands on this host.\nlisten = %q\nadvertise = %q\ndata_dir = %q\n", a.cfg.Listen, a.cfg.Advertise, a.cfg.DataDir)
	if a.cfg.SecretPath != "" {
		text += fmt.Sprintf("secret_file = %q\n", a.cfg.SecretPath)
	}
	if a.cfg.Witness {
		text += "witness = true\n"
	} else {
		text += fmt.Sprintf("\n[mysql]\ndata_dir = %q\n", a.cfg.MySQL.DataDir)
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
