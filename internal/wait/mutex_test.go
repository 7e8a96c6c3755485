package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMutexLetsVirtualTimePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		began := time.Now()
		m.Lock()
		time.AfterFunc(time.Hour, m.Unlock)
		m.Lock()
		if waited := time.Since(began); waited != time.Hour {
			t.Errorf("the second holder waited for %s", waited)
		}
	})
}
