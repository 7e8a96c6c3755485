package datadir

import (
	"fmt"
	"path/filepath"

	"ha/internal/fsutil"
)

// UnverifiedFile exists in a data directory whose rows may differ from the primary's even though the GTID
// sets are equal. The file contains the reason.
const UnverifiedFile = "ha.unverified"

// MarkUnverified makes the agent compare the data in dir with the primary's before it trusts them. It replaces the
// reason of an earlier mark. The mark survives a power loss if the result is nil.
func MarkUnverified(dir, why string) error {
	name := filepath.Join(dir, UnverifiedFile)
	err := fsutil.ReplaceDurably(name, []byte(why), 0o644)
	if err == nil {
		return nil
	}
	if !fsutil.Exists(name) {
		_ = fsutil.ReplaceDurably(name, nil, 0o644) // a full disk usually has room for a mark without a reason
	}
	return fmt.Errorf("mark the data as unverified: %w", err)
}
