package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
)

// TakePurging disables the server's automatic purging of binary logs, so that ha can purge them itself. It
// returns the configured retention; 0 means forever. Before MySQL 8.0.29 it returns ErrUnsupported and the
// server keeps purging. It returns ErrBusy if an earlier statement is stuck, as a PURGE on a full disk is
// even after KILL, so that the caller sends no further ones.
func (s *Binlogs) TakePurging(ctx context.Context) (after time.Duration, err error) {
	fl := s.conn.flavor()
	r, err := fl.Retention(ctx, s.conn.read, s.cfg.Account.User)
	switch autoPurge := fl.Name(flavor.BinlogAutoPurge); {
	case err != nil:
		return 0, fmt.Errorf("read the retention of binary logs: %w", err)
	case r.Stuck != "":
		return 0, fmt.Errorf("%w: %s", ErrBusy, r.Stuck)
	case r.Overwritten:
		return s.files.savedRetention()
	case r.Overwrite != "":
		return r.After, s.overwriteRetention(ctx, r)
	case !r.Switchable:
		return 0, fmt.Errorf("%w: %s", ErrUnsupported, autoPurge)
	case r.AutoPurge:
		if err := s.conn.exec(ctx, "SET GLOBAL "+autoPurge+" = OFF"); err != nil {
			return 0, fmt.Errorf("%s: %w", autoPurge, err)
		}
	}
	return r.After, nil
}

// overwriteRetention saves the retention that the server has, and then overwrites it.
func (s *Binlogs) overwriteRetention(ctx context.Context, r flavor.Retention) error {
	if r.After == 0 { // the server purges nothing
		return nil
	}
	if err := s.files.saveRetention(r.After); err != nil {
		return err
	}
	return s.conn.exec(ctx, r.Overwrite)
}

// expiryArgs returns the options to append to a command line, so that mysqld purges no binary log when it starts.
func (s *StartOptions) expiryArgs(fl flavor.Flavor, args []string) []string {
	if fl.Name(flavor.BinlogAutoPurge) != "" { // the required options turn it off
		return nil
	}
	own, _ := s.userOptions()
	after, overwrite := fl.ConfiguredRetention(slices.Concat(own, args))
	if after == 0 {
		return nil
	}
	if err := s.files.saveRetention(after); err != nil { // a full disk must not prevent the start
		s.log.Warn("mysqld purges expired binary logs itself, even those that a member still needs", "err", err)
		return nil
	}
	return []string{overwrite}
}

// keepsLogsBeyond reports whether the server has never had a retention under ha, and has binary logs older than age.
// Its owner may rely on those, so a default must not delete them.
func (s *Files) keepsLogsBeyond(age time.Duration) bool {
	if saved, err := s.savedRetention(); err == nil && saved > 0 {
		return false
	}
	files, err := s.binlogFiles()
	if err != nil || len(files) == 0 {
		return false
	}
	oldest, err := os.Stat(files[0])
	return err == nil && time.Since(oldest.ModTime()) > age
}

func (s *Files) saveRetention(after time.Duration) error {
	if saved, err := s.savedRetention(); err == nil && saved == after {
		return nil
	}
	if err := statefile.Retention.In(s.cfg.DataDir).Write([]byte(after.String())); err != nil {
		return fmt.Errorf("save the retention of binary logs: %w", err)
	}
	return nil
}

// savedRetention returns the retention that ha has overwritten, or 0 if there is no record of it.
func (s *Files) savedRetention() (time.Duration, error) {
	file := statefile.Retention.In(s.cfg.DataDir)
	text, found, err := file.Read()
	if !found || err != nil {
		return 0, err
	}
	after, err := time.ParseDuration(text)
	if err != nil {
		return 0, file.Damaged(err)
	}
	return after, nil
}
