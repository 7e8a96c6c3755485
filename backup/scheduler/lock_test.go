package scheduler

import (
	"errors"
	"testing"
)

// A node holds the backup lock until it releases it or stops renewing it.
func TestBackupLock(t *testing.T) {
	var b backupRecord
	must := func(next backupRecord, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		text, err := next.text()
		if err != nil {
			t.Fatal(err)
		}
		b = readBackups(text)
	}
	refused := func(_ backupRecord, err error) {
		t.Helper()
		if !errors.Is(err, errLockHeld) {
			t.Fatalf("%+v: %v", b.Lock, err)
		}
	}
	must(b.claim("a", lockState{}))
	refused(b.claim("b", lockState{}))
	refused(b.renew("b"))
	refused(b.release("b"))
	seen := *b.Lock
	must(b.renew("a"))
	refused(b.claim("b", seen)) // the holder renewed the lock
	must(b.claim("b", *b.Lock))
	refused(b.renew("a"))
	refused(b.release("a"))
	must(b.claim("b", lockState{})) // the holder's agent restarted
	must(b.release("b"))
	must(b.claim("a", lockState{}))
	if b = readBackups("what another release wrote"); b.Lock != nil {
		t.Errorf("%+v", b)
	}
}
