package mysqlctl

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"ha/internal/fsutil"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// identityFile holds the server's UUID. MySQL writes it. For a server that lacks flavor.OwnUUID, ha writes it,
// with the UUID that stands for the server_id. Either way, removing the file gives the server a new identity.
const identityFile = "auto.cnf"

// minServerID keeps the server_ids that ha draws apart from those that people choose.
const minServerID = 1 << 24

// ErrOtherFlavor means that the data directory was made by another kind of server than the installed one.
var ErrOtherFlavor = errors.New("the data directory belongs to another kind of server")

// ServerUUIDOnDisk returns the server_uuid in auto.cnf, or "" if the file is missing, in which case
// the server gets a new one at its next start.
func (s *dataFiles) ServerUUIDOnDisk() (string, error) {
	text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, identityFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(line, "=")
		if ok && strings.ReplaceAll(strings.TrimSpace(name), "_", "-") == "server-uuid" {
			return strings.ToLower(strings.TrimSpace(value)), nil
		}
	}
	return "", fmt.Errorf("no server-uuid in %s/auto.cnf", s.cfg.DataDir)
}

// hasStarted reports whether a server has ever run on the data directory, which is false for a fresh copy.
// MariaDB creates multi-master.info when it starts.
func (s *dataFiles) hasStarted() bool {
	uuid, _ := s.ServerUUIDOnDisk()
	return uuid != "" || fsutil.Exists(filepath.Join(s.cfg.DataDir, "multi-master.info"))
}

// identityServerID returns the server_id that identifies the server, if it is identified by one.
func (s *dataFiles) identityServerID() (uint32, bool) {
	uuid, _ := s.ServerUUIDOnDisk() // a start reports an unreadable file
	return gtid.ServerIDOf(uuid)
}

// prepareIdentity runs before a start. If the server is identified by its server_id and has none, it draws one.
// A server_id must never have two histories, because a GTID would then name two transactions, and because
// the server skips the events that carry its own server_id.
func (s *dataFiles) prepareIdentity(fl flavor.Flavor) error {
	_, byServerID := s.identityServerID()
	switch isMySQL := fsutil.Exists(filepath.Join(s.cfg.DataDir, "mysql.ibd")); {
	case fl.Has(flavor.OwnUUID) && byServerID, !fl.Has(flavor.OwnUUID) && isMySQL:
		return fmt.Errorf("%w: %s is %s and cannot open %s: install the server that made these data, or set mysql.mysqld to its path",
			ErrOtherFlavor, s.cfg.Mysqld, fl.Product(), s.cfg.DataDir)
	case fl.Has(flavor.OwnUUID), byServerID:
		return nil
	}
	return s.drawIdentity()
}

// distrustUnmanaged gives a replica a new identity for its next start, if it is identified by a server_id and now
// runs without ha's options. Such a server starts to replicate at once, and so discards a relay log that may have held
// acknowledged transactions. A primary keeps its identity. Neither keeps the server_id that it runs with, because
// that comes from my.cnf, and other hosts may have it too.
func (s *dataFiles) distrustUnmanaged() error {
	if _, byServerID := s.identityServerID(); !byServerID || s.cfg.InspectOnly || s.proc.StartedByAgent() || !fsutil.Exists(s.inDir("master.info")) {
		return nil
	}
	s.log.Warn("this replica was started without ha and may have discarded its relay log: it gets a new server_id at its next start, and its data are compared")
	_, err := s.markUnverified("it replicated without ha, and may have skipped transactions")
	return errors.Join(err, s.drawIdentity())
}

func (s *dataFiles) drawIdentity() error {
	uuid := gtid.ServerIDUUID(minServerID + rand.Uint32N(math.MaxInt32-minServerID)) //nolint:gosec // the ID is not a secret
	name := filepath.Join(s.cfg.DataDir, identityFile)
	if err := datadir.WriteDurably(name, []byte("[auto]\nserver-uuid="+uuid+"\n")); err != nil {
		return fmt.Errorf("record the server_id: %w", err)
	}
	return s.cfg.chown(name)
}
