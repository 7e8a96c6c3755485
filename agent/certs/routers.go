package certs

import (
	"ha/api/routing"
	"ha/raftfsm"
)

// RouterTrust returns, from memory, how a router can verify a member's mysqld. The source_tls policy does not apply.
func (t *Service) RouterTrust(id raftfsm.NodeID) routing.Trust {
	if id == t.ID && (t.md() == nil || t.restarted()) {
		return routing.Trust{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.others[id]
	if id == t.ID {
		k = t.ownTrust
	}
	if k.off {
		return routing.Trust{Why: "it has no TLS"}
	}
	return routing.Trust{CA: k.CA, Named: k.Named, Why: k.why}
}
