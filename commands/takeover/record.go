// This file records how mysqld was run before, and how far the takeover has come.

package takeover

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"

	"ha/api/local"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
)

// before records how mysqld was run before the takeover.
type before struct {
	Unit   string           `json:"unit,omitempty"`
	Args   []string         `json:"args"`
	Source *mysqlctl.Source `json:"source,omitempty"`
	// Socket is the enabled socket unit that starts Unit on demand, if there is one.
	Socket string `json:"socket,omitempty"`
	// RepairGTIDs is true until the replica lists all transactions that it has applied: see [mysqlctl.GTIDRepair].
	RepairGTIDs bool `json:"repair_gtids,omitempty"`
	// Begin records whether the agent was to bootstrap, follow or join, so that an interrupted
	// takeover can resume.
	Begin string `json:"begin,omitempty"`
	// ReadOnly names the variable that kept the server from taking writes, if one did. It may not be in any file.
	ReadOnly string `json:"read_only,omitempty"`
	// Unfinished is true from the stop of the old server until mysqld serves under the agent.
	Unfinished bool `json:"unfinished,omitempty"`
	// Back is true once [Undo] has pointed mysqld at its original replication source again.
	Back bool `json:"back,omitempty"`
}

func (b before) write(c *config.Config) error {
	text, err := json.MarshalIndent(b, "", " ")
	if err == nil {
		err = statefile.BeforeTakeover.In(c.DataDir).Write(text) // the file can contain the replication password
	}
	if err != nil {
		return coded.Failed("record how mysqld was run: %w", err).WithHint("nothing has changed")
	}
	return nil
}

func readBefore(c *config.Config) (b before, err error) {
	file := statefile.BeforeTakeover.In(c.DataDir)
	b, found, err := statefile.ReadJSON[before](file)
	if !found {
		err = fmt.Errorf("%s: %w", file, fs.ErrNotExist)
	}
	return b, err
}

// FormerUnit returns the service that ran mysqld before a takeover, or "" if none is known.
func FormerUnit(c *config.Config) string {
	b, _ := readBefore(c)
	return b.Unit
}

// hasJoined reports whether this host's agent has been a member of a cluster.
func hasJoined(c *config.Config) bool { return statefile.Peers.In(c.DataDir).Marked() }

// interrupted returns the plan for finishing an earlier takeover that has stopped the old server, or nil.
func interrupted(c *config.Config) *Takeover {
	b, err := readBefore(c)
	if err != nil || b.Begin == "" || hasJoined(c) && !b.Unfinished {
		return nil
	}
	return &Takeover{Host: c.Name, Role: "in a takeover that was interrupted after it had stopped mysqld", Begin: b.Begin, Back: wayBack,
		Plan: []string{"the agent starts mysqld on the same data"}, Writers: "wait until mysqld is back, if it accepted writes", cfg: c, before: b}
}

// Resume prepares the start of an agent. That creates the cluster that an interrupted takeover has begun to create.
func Resume(c *config.Config) {
	b, err := readBefore(c)
	if err != nil || !b.Unfinished {
		return
	}
	if _, hasServed := host.ClusterOfData(c.MySQL.DataDir); hasServed && hasJoined(c) {
		b.Unfinished = false
		_ = b.write(c) // the next start tries again
	} else if b.Begin != BeginJoin && !b.RepairGTIDs && len(c.Join) == 0 && !hasJoined(c) {
		c.Found, c.Follow = true, b.Begin == BeginFollow
	}
}

// Unfinished reports whether a takeover that creates a cluster of one server has been interrupted, and no agent has
// completed it since.
func Unfinished(ctx context.Context, c *config.Config) bool {
	b, err := readBefore(c)
	if err != nil || !b.Unfinished || b.Begin != BeginFound {
		return false
	}
	_, hasServed := host.ClusterOfData(c.MySQL.DataDir)
	return !hasServed || local.Ping(ctx, c) != nil
}

// Stops reports whether the plan stops a server that runs as before.
func (t *Takeover) Stops() bool { return t.pid != 0 }
