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
	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/option"
	"ha/mysqlctl/process"
)

// identityFile holds the server's UUID. MySQL writes it. For a server that lacks flavor.OwnUUID, ha writes it,
// with the UUID that represents the server_id. Either way, removing the file gives the server a new identity.
var identityFile = statefile.Identity.Name

// minServerID keeps the server_ids that ha draws apart from those that people choose.
const minServerID = 1 << 24

// ErrOtherFlavor means that the data directory was made by another kind of server than the installed one.
var ErrOtherFlavor = errors.New("the data directory belongs to another kind of server")

// ServerUUIDOnDisk returns the server_uuid in auto.cnf, or "" if the file is missing, in which case
// the server gets a new one at its next start.
func (s *Files) ServerUUIDOnDisk() (string, error) { return ServerUUIDIn(s.cfg.DataDir) }

// ServerUUIDIn is [Files.ServerUUIDOnDisk] for any data directory.
func ServerUUIDIn(dir string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, identityFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(line, "=")
		if ok && option.Name(name) == "server_uuid" {
			return strings.ToLower(strings.TrimSpace(value)), nil
		}
	}
	return "", fmt.Errorf("no server-uuid in %s/auto.cnf", dir)
}

// hasStarted reports whether a server has ever run on the data directory, which is false for a fresh copy.
// MariaDB creates multi-master.info when it starts.
func (s *Files) hasStarted() bool { return hasStarted(s.cfg.DataDir) }

func hasStarted(dir string) bool {
	uuid, _ := ServerUUIDIn(dir)
	return uuid != "" || fsutil.MayExist(filepath.Join(dir, "multi-master.info"))
}

// identityServerID returns the server_id that identifies the server, if it is identified by one.
func (s *Files) identityServerID() (uint32, bool) {
	uuid, _ := s.ServerUUIDOnDisk() // a start reports an unreadable file
	return gtid.ServerIDOf(uuid)
}

// prepareIdentity runs before a start. If the server is identified by its server_id and has none, it draws one.
// A server_id must never have two histories, because a GTID would then name two transactions, and because
// the server skips the events that carry its own server_id.
func (s *Files) prepareIdentity(fl flavor.Flavor) error {
	_, byServerID := s.identityServerID()
	switch isMySQL := fsutil.MayExist(filepath.Join(s.cfg.DataDir, "mysql.ibd")); {
	case fl.Has(flavor.OwnUUID) && byServerID, !fl.Has(flavor.OwnUUID) && isMySQL:
		return fmt.Errorf("%w: %s is %s and cannot open %s: install the server that made these data, or set mysql.mysqld to its path",
			ErrOtherFlavor, s.cfg.Mysqld, fl.Product(), s.cfg.DataDir)
	case fl.Has(flavor.OwnUUID), byServerID:
		return nil
	}
	return s.drawIdentity()
}

func (s *Files) drawIdentity() error {
	uuid := gtid.ServerIDUUID(minServerID + rand.Uint32N(math.MaxInt32-minServerID))
	name := filepath.Join(s.cfg.DataDir, identityFile)
	if err := statefile.Identity.At(name).Write([]byte("[auto]\nserver-uuid=" + uuid + "\n")); err != nil {
		return fmt.Errorf("record the server_id: %w", err)
	}
	return s.cfg.chown(name)
}

// forgetIdentity durably deletes auto.cnf, so that the server gets a new server_uuid at its next start.
func (s *Files) forgetIdentity() error {
	if err := removeIfExists(filepath.Join(s.cfg.DataDir, identityFile)); err != nil {
		return err
	}
	return fsutil.SyncDir(s.cfg.DataDir)
}

// RenewIdentity makes a stopped server forget the server_uuid and the server_id that came with a copy of another
// server's disk. It returns ErrRunning if a server runs on the data.
func (s *Files) RenewIdentity() error {
	if _, running := process.DataLockedBy(s.cfg.DataDir); running {
		return ErrRunning
	}
	w, known, err := readSettings(s.cfg.DataDir)
	if known { // a snapshot of a block device keeps the file IDs by which chooseSettings detects other copies
		w.ServerID = 0
		err = s.writeSettings(s.cfg.DataDir, w)
	}
	if err != nil {
		return err
	}
	return s.forgetIdentity()
}

// withIdentity returns w with the server_id that identifies the server, if it is identified by one.
func (s *Files) withIdentity(w ownSettings) ownSettings {
	if id, ok := s.identityServerID(); ok {
		w.ServerID = id
	}
	return w
}
