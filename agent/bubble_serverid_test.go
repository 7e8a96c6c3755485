package agent

import (
	"strings"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/raftfsm"
)

// Of hosts with the same server_id in my.cnf, as after copying a host, the first gets the ID. The others
// report which member has it until their setting is changed.
func TestServerIDOfAnotherMember(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var all []string
		for i := range 3 {
			all = append(all, hostIP(i+1)+":8801")
		}
		b.dataHost().db.ID = 1
		b.dataHost(all...).db.ID = 1
		b.dataHost(all...).db.ID = 2
		for _, h := range b.hosts {
			h.start()
		}
		states := func() (up int, refused *bubbleHost, err string) {
			for _, h := range b.hosts {
				n := h.env.Node()
				if n == nil {
					continue
				}
				switch r := n.Report(); {
				case r.Mysqld == raftfsm.MysqldRunning:
					up++
				case strings.Contains(r.MysqldErr, "HA-SERVER-ID"):
					refused, err = h, r.MysqldErr
				}
			}
			return up, refused, err
		}
		var refused *bubbleHost
		b.within(time.Minute, "one is refused", func() (bool, string) {
			up, who, err := states()
			refused = who
			return up == 2 && who != nil, err
		})
		_, _, err := states()
		for _, h := range b.hosts[:2] {
			if h != refused && !strings.Contains(err, "the mysqld of "+h.name+" has server_id 1") {
				t.Errorf("%s says %s", refused.name, err)
			}
		}
		refused.db.Set(func(s *nodetest.State) { s.ID = 3 })
		b.within(time.Minute, "all run", func() (bool, string) {
			up, _, err := states()
			return up == 3, err
		})
	})
}
