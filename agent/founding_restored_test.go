package agent

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/backup"
	"ha/coded"
	"ha/config"
)

// Data that were restored for a new cluster do not join the old one, which would bring them up to date.
func TestBubbleRestoredHostJoinsNoCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.three()
		h := b.dataHost(hostIP(1)+":8801", hostIP(2)+":8801", hostIP(4)+":8801")
		h.cfg.BootstrapExpect = 3
		dir := h.cfg.MySQL.DataDir
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, backup.RestoredFile), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		h.start()
		time.Sleep(10 * time.Second)
		if !isOver(h.done) {
			t.Fatalf("it runs, in cluster %q", h.cluster())
		}
		if coded.Word(h.err) != coded.CodeClusterLives {
			t.Errorf("it ended with %v", h.err)
		}
	})
}

func TestTakeoverWithBootstrapExpectNeedsACluster(t *testing.T) {
	t.Parallel()
	c := config.Config{Secret: "secret of this test", Join: []string{"127.0.0.1:1"}, BootstrapExpect: 2}
	if err := (&Takeover{cfg: &c}).lookForCluster(t.Context()); coded.Word(err) != coded.CodeNotReady {
		t.Errorf("got %v", err)
	}
}
