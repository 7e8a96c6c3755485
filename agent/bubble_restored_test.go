package agent

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/backup"
	"ha/internal/coded"
)

//ha:file none=test idle

// Data that were restored for a new cluster do not join the old one, which would bring them up to date.
func TestBubbleRestoredHostJoinsNoCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.threeWitnesses()
		h := b.dataHost(hostIP(1)+":8801", hostIP(2)+":8801", hostIP(4)+":8801")
		h.cfg.BootstrapExpect = 3
		dir := h.cfg.MySQL.DataDir
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, backup.RestoredFile), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		h.start()
		time.Sleep(10 * time.Second)
		if !isClosed(h.done) {
			t.Fatalf("it runs, in cluster %q", h.conn.ClusterID())
		}
		if coded.CodeOf(h.err) != coded.CodeClusterLives {
			t.Errorf("it ended with %v", h.err)
		}
	})
}
