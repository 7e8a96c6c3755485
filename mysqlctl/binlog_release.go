// This file removes ha's relay log and its position from a MariaDB server that is to run without ha.

package mysqlctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"

	"ha/mysqlctl/flavor"
)

// ReleaseRelayLog prepares a stopped server to run without ha. If my.cnf does not name the relay log, the server then
// uses another name than ha did, does not find the file in its saved position, and cannot set up replication at all.
// A server that lacks flavor.KeepsRelayLog would discard that log anyway, so the log and the position are removed.
// The log's files stay if they hold unapplied transactions, of which they may be the last copy.
func (s *Server) ReleaseRelayLog(ctx context.Context) error {
	if err := s.Process.refuseIfRunning(); err != nil {
		return err
	}
	fl, err := s.Options.installed(ctx)
	if err != nil || fl.Has(flavor.KeepsRelayLog) {
		return err
	}
	if err := removeIfExists(s.Files.inDir(skipsFile)); err != nil { // the position is the operator's again
		return err
	}
	channel, err := os.ReadFile(s.Files.inDir("master.info"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if bytes.Contains(channel, []byte("\nusing_gtid=0\n")) { // without GTIDs, the server continues in its relay log
		return nil
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return err
	}
	w, err := s.Files.settings(userOpts)
	if err != nil {
		return err
	}
	applied := s.relayLogApplied()
	if err := s.Process.refuseIfRunning(); err != nil {
		return err
	}
	if !applied { // if the agent is started again, the server must not count as the acker that has these transactions
		if err := s.Files.forgetIdentity(); err != nil {
			return err
		}
	}
	if err := removeIfExists(s.Files.inDir(cmp.Or(userOpts.Text("relay_log_info_file"), "relay-log.info"))); err != nil {
		return err
	}
	if w.Relay.outside() { // my.cnf names this log, and a start by ha would report it as missing
		return nil
	}
	if !applied {
		return removeIfExists(s.Files.inDir(w.Relay.Index))
	}
	_, err = s.Files.dropLog(w.Relay, w.ID, nil)
	return err
}

// relayLogApplied reports whether a stopped server provably has executed all of its relay log.
func (s *Server) relayLogApplied() bool {
	executed, err := s.Files.OfflinePosition()
	received, unread := s.Files.OfflineReceived()
	return err == nil && unread == nil && executed.Contains(received)
}
