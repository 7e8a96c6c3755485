// This file remembers what an acker has received, so that a failover notices a relay log that was discarded by hand.

package observer

import (
	"encoding/json"
	"os"
	"path/filepath"

	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// receivedSoFar remembers what mysqld has received in this epoch while it was acknowledging. An operator can make
// mysqld discard its relay log, with RESET REPLICA or on MariaDB with STOP SLAVE and START SLAVE. The server then
// has no trace of the transactions that it has acknowledged.
type receivedSoFar struct {
	Epoch  uint64   `json:"epoch"`
	Server string   `json:"server"`
	Set    gtid.Set `json:"set"`

	source string   // the UUID of the source to which mysqld has been connected in this epoch
	saved  gtid.Set // Set as it was last written to statefile.Received
}

// add records the result of a poll. A new epoch starts again, because its floor has all that was acknowledged before.
func (r *receivedSoFar) add(epoch uint64, st mysqlctl.Status) {
	if r.Epoch != epoch || r.Server != st.ServerUUID {
		*r = receivedSoFar{Epoch: epoch, Server: st.ServerUUID}
	}
	if c := st.Replica; c != nil && c.IOState == "Yes" {
		r.source = c.SourceUUID
	}
	if r.source != "" && st.ReplicaAckWanted && !st.OnlyAgentAcks && !st.Executed.Contains(st.Received) {
		r.Set = r.Set.Union(st.Received.Only(r.source))
	}
}

// lostBy returns the remembered transactions if a server at pos lacks any of them.
func (r *receivedSoFar) lostBy(epoch uint64, pos mysqlctl.Position) gtid.Set {
	if r.Epoch != epoch || r.Server != pos.ServerUUID || pos.All().Contains(r.Set) {
		return gtid.Set{}
	}
	return r.Set
}

// OnceReceived returns what mysqld has received in an epoch while it was acknowledging, if pos lacks any of that.
// Otherwise it returns the empty set.
func (o *Observer) OnceReceived(epoch uint64, pos mysqlctl.Position) gtid.Set {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.received.lostBy(epoch, pos)
}

// loadReceived returns what an earlier agent has saved in dir, if anything.
func loadReceived(dir string) (r receivedSoFar) {
	if text, err := os.ReadFile(filepath.Join(dir, statefile.Received.Name)); err != nil || json.Unmarshal(text, &r) != nil {
		return receivedSoFar{}
	}
	r.saved = r.Set
	return r
}

// noteReceived records the result of a poll, with o.mu held. If a mere restart of replication would discard the relay
// log, it also saves the record while the applier is more than one poll behind. No poll waits for that write.
func (o *Observer) noteReceived(epoch uint64, st mysqlctl.Status) {
	behind := !st.Executed.Contains(o.received.Set)
	o.received.add(epoch, st)
	r := o.received
	if !behind || r.Set.Equal(r.saved) {
		return
	}
	if fl, _ := FlavorOf(st.Version); !fl.DropsRelayLog || !o.saving.CompareAndSwap(false, true) {
		return
	}
	o.sends.Go(func() {
		defer o.saving.Store(false)
		if err := statefile.Received.In(o.cfg.DataDir).WriteJSON(r); err != nil { // the next poll tries again
			o.log.Debug("cannot save which transactions mysqld has received", "err", err)
			return
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.received.saved = r.Set
	})
}
