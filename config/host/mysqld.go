// Package host works out from the configuration how mysqld is run on this host, by which user, and where its files are.
// It is used both by the agent and by the commands that work without an agent. It reads the paths and the user from
// my.cnf, derives the server_id and the bind address, and detects a disk that is not mounted. Start at mysqld.go.
package host

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/option"
	"ha/raftnode"
)

// AgentAccount is the agents' own MySQL account, local to each server.
const AgentAccount = "ha_agent"

// ProbeTimeout is the timeout for running the mysqld binary only to print its version or options.
const ProbeTimeout = 5 * time.Second

// MysqldConfig returns the paths, address, options and account with which this node's mysqld is run.
func MysqldConfig(c *config.Config, serverID uint32, password string) mysqlctl.Config {
	m := c.MySQL
	if len(c.VIPs)+len(c.Addresses) > 0 { // listen on all addresses, because a virtual IP is added only after mysqld has started
		m.Host = "*"
	}
	in, _ := ReadInheritance(c) // the error is ignored here, because the agent does not start mysqld if the file is unreadable
	return Inherit(c, mysqlctl.Config{
		Mysqld:             m.Mysqld,
		DataDir:            m.DataDir,
		Socket:             m.EffectivePath(m.Socket),
		PidFile:            m.EffectivePath(m.PidFile),
		LogFile:            m.LogFile,
		Host:               m.Host,
		Port:               m.Port,
		ServerID:           serverID,
		ServerIDIsDefault:  m.ServerID == 0,
		User:               m.User,
		DefaultsFile:       m.DefaultsFile,
		Options:            m.Options,
		Shared:             func() option.Set { return ReadClusterOptions(c).Live },
		DataOptions:        func() option.Set { return ReadClusterOptions(c).Data },
		Account:            mysqlctl.Account{User: AgentAccount, Password: password},
		Delay:              c.Delay,
		ExtendStartTimeout: m.Found.StartTimeout,
	}, in)
}

// StoredMysqldConfig is like [MysqldConfig], but reads the node ID from disk and has no password. It is
// for commands that inspect mysqld without its agent.
func StoredMysqldConfig(c *config.Config) mysqlctl.Config {
	id, _ := os.ReadFile(filepath.Join(c.DataDir, raftnode.IDFile)) // empty if no agent has run yet
	return MysqldConfig(c, ServerID(c, strings.TrimSpace(string(id))), "")
}

// ServerID returns the configured server_id, or one derived from the random node ID.
func ServerID(c *config.Config, node string) uint32 {
	if c.MySQL.ServerID != 0 {
		return c.MySQL.ServerID
	}
	return crc32.ChecksumIEEE([]byte(node)) | 1
}

// InheritedFile holds the settings that mysqld had when `ha takeover` ran and that were not in its
// configuration. It is in the agent's data directory, because a rebuild replaces MySQL's data directory.
var InheritedFile = statefile.Inherited.Name

// ReadInheritance reads the mysqld settings that `ha takeover` saved in [InheritedFile]. The file may be missing.
func ReadInheritance(c *config.Config) (in mysqlctl.Inheritance, err error) {
	in, _, err = statefile.ReadJSON[mysqlctl.Inheritance](statefile.Inherited.In(c.DataDir))
	return in, err
}

// WriteInheritance saves, in [InheritedFile], the settings of a mysqld that `ha takeover` hands to the agent.
func WriteInheritance(c *config.Config, in mysqlctl.Inheritance) error {
	text, err := json.MarshalIndent(in, "", " ")
	if err == nil {
		err = statefile.Inherited.In(c.DataDir).Write(append(text, '\n'))
	}
	if err != nil {
		return coded.Failed("save the settings of mysqld: %w", err).WithHint("nothing has changed")
	}
	return nil
}

// Inherit returns a copy of the mysqld configuration run, to which it adds report_host, bind_address and
// the options that `ha takeover` saved from the previously running mysqld.
func Inherit(c *config.Config, run mysqlctl.Config, in mysqlctl.Inheritance) mysqlctl.Config {
	run.ReportHost = c.MySQL.Host
	run.BindAddress = cmp.Or(c.MySQL.BindAddress, in.BindAddress)
	run.Inherited = in.Options
	return run
}

// sourceRefusals are the reasons why a replica cannot become a member that replicates from its present source.
var sourceRefusals = []struct {
	err              error
	code, more, hint string
}{
	{mysqlctl.ErrNoGTIDs, coded.CodeNoGTIDs, ": failover to another replica requires GTIDs",
		"set gtid_mode to OFF_PERMISSIVE on all servers, then to ON_PERMISSIVE, then to ON (no restart is needed), and try again"},
	{mysqlctl.ErrIncompleteGTIDs, coded.CodeNoGTIDs, "", "start the server as before and run `ha takeover`, which corrects that"},
	{external.ErrOtherProduct, coded.CodeNotReady, "", "to change the product, create a new cluster and load a dump of the source into it"},
	{mysqlctl.ErrOwnTransactions, coded.CodeErrant, "", "inspect them with mariadb-binlog. If they changed no data that matter, run RESET MASTER on this " +
		"replica and try again; the cutover compares the data. Otherwise copy the replica from its source again"},
	{mysqlctl.ErrNamedChannels, coded.CodeNotReady, "",
		"remove each with STOP SLAVE 'NAME'; RESET SLAVE 'NAME' ALL, and replicate from one source through a connection without a name"},
}

func sourceRefusal(err error) error {
	for _, r := range sourceRefusals {
		if errors.Is(err, r.err) {
			return coded.Refused(r.code, "%w%s", err, r.more).WithHint("%s", r.hint)
		}
	}
	return nil
}

// IsSourceRefusal reports whether [SourceError] turns err into a refusal.
func IsSourceRefusal(err error) bool { return sourceRefusal(err) != nil }

// SourceError turns a failure to read a replica's replication settings into an error for the operator.
func SourceError(err error) error {
	if refusal := sourceRefusal(err); refusal != nil {
		return refusal
	}
	return coded.Failed("read this replica's source settings: %w", err)
}

// RandomHex returns n random bytes in hexadecimal.
func RandomHex(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails: crypto/rand aborts the program instead
	return hex.EncodeToString(b)
}
