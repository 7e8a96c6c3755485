package takeover

import (
	"testing"

	"ha/config"
	"ha/internal/coded"
)

func TestTakeoverWithBootstrapExpectNeedsACluster(t *testing.T) {
	t.Parallel()
	c := config.Config{Secret: "secret of this test", Join: []string{"127.0.0.1:1"}, BootstrapExpect: 2}
	if err := (&Takeover{cfg: &c}).checkCluster(t.Context()); coded.CodeOf(err) != coded.CodeNotReady {
		t.Errorf("got %v", err)
	}
}
