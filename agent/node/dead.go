package node

import (
	"errors"

	"ha/raftfsm"
)

var errExited = errors.New(raftfsm.MysqldExitedText)

// mortal is a mysqld whose death is seen before its process has ended.
type mortal interface {
	Dead() <-chan struct{}
	CheckDead()
}

// dead is closed when mysqld does nothing any more.
func (n *Node) dead() <-chan struct{} {
	if m, ok := As[mortal](n.md); ok {
		return m.Dead()
	}
	return n.md.Exited()
}

func (n *Node) isDead() bool {
	select {
	case <-n.dead():
		return true
	default:
		return false
	}
}

// checkDead looks for that where mysqld does not answer: not every kernel tells.
func (n *Node) checkDead() {
	if m, ok := As[mortal](n.md); ok && !n.isDead() {
		m.CheckDead()
	}
}

// noteDead tells the group, which need not wait until the process has given its memory back, and sends
// clients away. What else an end of mysqld means is for exited.
func (n *Node) noteDead() {
	if !n.md.Alive() { // it was quick
		return
	}
	n.log.Debug("mysqld is dead, and its process ends")
	dumping := n.md.CoreDumping()
	n.obs.mu.Lock()
	n.obs.dumping = dumping
	n.obs.mu.Unlock()
	n.closed(true)
	n.stopReading()
	n.Trigger()
	if n.cfg.HangUp != nil {
		n.cfg.HangUp()
	}
}
