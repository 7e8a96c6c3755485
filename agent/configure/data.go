// This file shares the options with which the primary's data were created, so that new and rebuilt servers get them.

package configure

import (
	"context"
	"encoding/json"
	"time"

	"ha/api"
	"ha/mysqlctl/option"
	"ha/raftfsm"
)

const (
	// dataOptionsKey is the shared record with those options. It is no setting: it follows the primary's data.
	dataOptionsKey = "data-options"
	// dataOptionsPoll is how often the primary tries to record them, until it has.
	dataOptionsPoll = time.Second
)

// adoptDataOptions saves the shared record, for all who start a mysqld on this host. The caller holds o.mu.
func (o *options) adoptDataOptions(s raftfsm.State) {
	var recorded option.Set
	if json.Unmarshal([]byte(s.SharedRecord(dataOptionsKey).Text), &recorded) != nil { // there is no record yet
		return
	}
	st := *o.state.Load()
	st.Data = recorded
	o.save(st)
}

// shareDataOptions follows the shared record. The primary writes it, once in each epoch, if it differs from its data.
func (o *options) shareDataOptions(ctx context.Context) {
	var sharedIn uint64
	var adopted string
	for ctx.Err() == nil {
		s, changed := o.svc.Cluster.Watch()
		if text := s.SharedRecord(dataOptionsKey).Text; text != adopted {
			o.mu.Lock()
			o.adoptDataOptions(s)
			o.mu.Unlock()
			adopted = text
		}
		var retry <-chan time.Time
		leads := s.Primary == o.svc.ID && s.Phase == raftfsm.PhaseSettled || s.External != nil && s.External.Receiver == o.svc.ID
		if leads && s.At(raftfsm.LevelDataOptions) && sharedIn != s.Epoch+1 {
			if err := o.writeDataOptions(ctx); err != nil {
				o.svc.Log.Debug("cannot record the options of the data yet", "err", err)
				retry = time.After(dataOptionsPoll)
			} else {
				sharedIn = s.Epoch + 1
			}
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

func (o *options) writeDataOptions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, api.SettingsTimeout)
	defer cancel()
	set, err := o.server.Monitor.FixedOptions(ctx)
	if err != nil {
		return err
	}
	text, err := json.Marshal(set)
	if err != nil {
		return err
	}
	if s := o.svc.Cluster.CachedState(); s.SharedRecord(dataOptionsKey).Text == string(text) {
		return nil
	}
	return o.svc.Cluster.WriteSharedRecord(ctx, dataOptionsKey, func(string) (string, error) { return string(text), nil })
}
