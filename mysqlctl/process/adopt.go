package process

import "sync"

// adopted has the processes that Adopt has returned, by pid.
var adopted = struct {
	sync.Mutex
	byPID map[int]*Process
}{byPID: map[int]*Process{}}

// Adopt is like [Watch] for a process that the caller did not start. All callers share one Process, because it
// holds descriptors and goroutines until mysqld exits, and every backup adopts the same mysqld again.
func Adopt(pid int) (*Process, error) {
	adopted.Lock()
	defer adopted.Unlock()
	for id, p := range adopted.byPID {
		if !p.Alive() || p.hasEnded() {
			delete(adopted.byPID, id)
		}
	}
	if p := adopted.byPID[pid]; p != nil {
		return p, nil
	}
	p, err := Watch(pid, nil)
	if err == nil {
		adopted.byPID[pid] = p
	}
	return p, err
}
