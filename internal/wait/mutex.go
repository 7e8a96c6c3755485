package wait

import "sync"

// Mutex is a lock that may be held while its holder waits. A goroutine that waits for a [sync.Mutex] stops the clock of a
// test in virtual time, so the holder's wait would never end. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until m is free, and takes it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock releases m.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("wait: unlock of an unlocked Mutex")
	}
}
