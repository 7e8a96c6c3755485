package datadir

import (
	"fmt"
	"os"

	"ha/internal/fsutil"
	"ha/internal/statefile"
)

// UnverifiedFile exists in a data directory whose rows may differ from the primary's even though the GTID
// sets are equal. The file contains the reason.
var UnverifiedFile = statefile.Unverified.Name

// MarkUnverified makes the agent compare the data in dir with the primary's before it trusts them. It replaces the
// reason of an earlier mark. The mark survives a power loss if the result is nil.
func MarkUnverified(dir, why string) error {
	file := statefile.Unverified.In(dir)
	err := file.Write([]byte(why))
	if err == nil {
		return nil
	}
	if !fsutil.Exists(file.String()) {
		_ = file.Write(nil) // a full disk usually has room for a mark without a reason
	}
	return fmt.Errorf("mark the data as unverified: %w", err)
}

// DropDamaged removes a state file that could not be read because of cause. It first marks the data as unverified, so
// that a comparison finds whatever the file had recorded.
func DropDamaged(dir string, file statefile.File, cause error) error {
	if err := MarkUnverified(dir, cause.Error()); err != nil {
		return err
	}
	return os.Remove(file.In(dir).String())
}
