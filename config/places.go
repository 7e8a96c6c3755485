package config

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
)

// PlacesFile in the agent's data directory says where mysqld has what this configuration does
// not name: as its my.cnf said when the agent was started first. Without the file, as on hosts
// of earlier releases, it is beside the data.
const PlacesFile = "mysqld.json"

// Places are those of a mysqld that others on its host use.
type Places struct {
	Socket  string `json:"socket,omitempty"`
	PidFile string `json:"pid_file,omitempty"`
	LogFile string `json:"log_file,omitempty"`
	// Link leads to the socket where my.cnf has that in the data directory, which a copy
	// replaces.
	Link string `json:"link,omitempty"`
}

// OfHost says that this is the one agent of its host, as it is installed, and not one of several
// that somebody runs beside each other.
func (c *Config) OfHost() bool { return os.Geteuid() == 0 && c.DataDir == defaultDataDir() }

func (c *Config) places() (p Places) {
	if text, err := os.ReadFile(filepath.Join(c.DataDir, PlacesFile)); err == nil {
		_ = json.Unmarshal(text, &p) // then they are beside the data
	}
	return p
}

// setPlaces fills in what is not configured.
func (m *MySQL) setPlaces(p Places) {
	beside := filepath.Dir(m.DataDir) // and not in it: a rebuild swaps the data directory
	if m.Socket == "" {
		m.Found.Socket, m.SocketLink = true, p.Link
		m.Socket = cmp.Or(p.Socket, filepath.Join(beside, "mysqld.sock"))
	}
	if m.PidFile == "" {
		m.Found.PidFile = true
		m.PidFile = cmp.Or(p.PidFile, filepath.Join(beside, "mysqld.pid"))
	}
	if m.LogFile == "" {
		m.Found.LogFile = true
		m.LogFile = cmp.Or(p.LogFile, filepath.Join(beside, "mysqld.log"))
	}
}

// TakePlaces has what is not configured where p says, and beside the data what p does not name.
func (c *Config) TakePlaces(p Places) {
	m := &c.MySQL
	if m.Found.Socket {
		m.Socket = ""
	}
	if m.Found.PidFile {
		m.PidFile = ""
	}
	if m.Found.LogFile {
		m.LogFile = ""
	}
	m.setPlaces(p)
}
