// This file decides which clients the router asks for their password over an unencrypted connection. A client that
// refuses ends its login, and its handshake does not tell whether it will.

package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"ha/internal/statefile"
	"ha/router/protocol"
)

const (
	// maxKinds bounds the memory that clients can use without logging in.
	maxKinds = 1024
	// askWait is how long a login waits for the outcome of asking another client of the same kind for its password.
	askWait = 250 * time.Millisecond
)

// clientKind groups clients that are probably configured alike.
type clientKind struct {
	User   string `json:"user"`
	Driver string `json:"driver"`
}

// refusesByDefault reports whether a driver needs an option to fetch a public key. MySQL's Connector/J does too, but it
// uses TLS by default, and is commonly given that option when TLS is turned off.
func refusesByDefault(login protocol.Login) bool {
	switch login.Attribute("_client_name") {
	case "Node-MySQL-2":
		var major, minor int
		_, err := fmt.Sscanf(login.Attribute("_client_version"), "%d.%d", &major, &minor)
		return err != nil || major > 3 || major == 3 && minor >= 26
	case "MariaDB Connector/J", "MariaDB connector/Node", "libmysql", "mysql-connector-net":
		return true
	}
	return false
}

// clients remembers how clients have answered.
type clients struct {
	log *slog.Logger

	mu      sync.Mutex
	willing map[clientKind]bool
	asking  map[clientKind]chan struct{}
	file    string
}

func newClients(log *slog.Logger) *clients {
	return &clients{log: log, willing: map[clientKind]bool{}, asking: map[clientKind]chan struct{}{}}
}

// RememberClients keeps the names of the users and drivers that send their password in a file, so that they are asked
// again after a restart. It must be called before the first login.
func (v *Vault) RememberClients(file string) {
	c := v.clients
	c.file = file
	var kinds []clientKind
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &kinds)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.log.Warn("cannot read which clients send their password, so the router learns it again", "file", file, "err", err)
	}
	for _, kind := range kinds {
		c.willing[kind] = true
	}
}

// mayAsk reports whether a client can be expected to send its password.
func (c *clients) mayAsk(kind clientKind, refusesByDefault bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if willing, known := c.willing[kind]; known {
		return willing
	}
	if refusesByDefault && len(c.willing) < maxKinds {
		c.willing[kind] = false
		c.log.Warn("this driver may refuse to send its password without TLS, so it is not asked and its sessions cannot be moved yet",
			"user", kind.User, "driver", kind.Driver, "fix", "connect through the router's Unix socket or with TLS; one such login of the user is enough")
	}
	return !refusesByDefault
}

func (c *clients) setWilling(kind clientKind, willing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, known := c.willing[kind]
	if !known && !willing && len(c.willing) >= maxKinds {
		return
	}
	c.willing[kind] = willing
	if willing == before || c.file == "" {
		return
	}
	var kinds []clientKind
	for kind, willing := range c.willing {
		if willing {
			kinds = append(kinds, kind)
		}
	}
	data, _ := json.Marshal(kinds)
	if err := statefile.RouterClients.At(c.file).Write(data); err != nil { // only a hint, so logins do not wait for a sync
		c.log.Warn("cannot save which clients send their password", "err", err, "fix", "make --state-dir writable")
	}
}

// takeTurn waits briefly while another client of this kind is asked for its password. If a pool opens many connections at
// once and its driver refuses, only one of them fails.
func (c *clients) takeTurn(kind clientKind) (done func()) {
	c.mu.Lock()
	turn, taken := c.asking[kind]
	if !taken {
		turn = make(chan struct{})
		c.asking[kind] = turn
	}
	c.mu.Unlock()
	if taken {
		select {
		case <-turn:
		case <-time.After(askWait):
		}
		return func() {}
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.asking, kind)
		close(turn)
	}
}
