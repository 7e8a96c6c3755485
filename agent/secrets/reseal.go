package secrets

import (
	"context"
	"errors"
	"slices"
	"time"

	"ha/api"
	"ha/config/settings"
	"ha/internal/wait"
	"ha/internal/wire"
)

const (
	// arrivalTimeout limits making a change and waiting for it here. It is shorter than the client's wait for a step.
	arrivalTimeout = 4 * time.Second
	arrivalPoll    = 20 * time.Millisecond
)

// reseal encrypts the credentials in the cluster's settings with the new secret, before this agent forgets the old
// one. Every agent has the new secret by then. It returns when the result has reached this host, which learns of a
// change later than the coordinator, and has only its own copy after a restart without a quorum.
func (s *Service) reseal(ctx context.Context, do string, next wire.Secrets) error {
	if do != api.SecretEnd {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, arrivalTimeout)
	defer cancel()
	state := s.Cluster.CachedState()
	for _, name := range settings.Names(&state) {
		err := s.Cluster.WriteSharedRecord(ctx, settings.Key(name), func(text string) (string, error) { return settings.Reseal(text, s.now, next) })
		if err != nil {
			return err
		}
	}
	for slices.ContainsFunc(s.localSettings(), func(l settings.Section) bool { return l.Opens(s.now) && !l.Opens(next) }) {
		if !wait.Sleep(ctx, arrivalPoll) {
			return errors.New("they were not saved on this host in time")
		}
	}
	return nil
}

// localSettings returns this host's copies of the cluster's settings, in memory and on disk.
func (s *Service) localSettings() (sections []settings.Section) {
	state := s.Cluster.CachedState()
	for _, name := range settings.Names(&state) {
		sections = append(sections, settings.Of(&state, name))
	}
	// After `ha recover` the file can be newer than the state, which then does not replace it.
	if saved := settings.ReadCopy(s.Config.DataDir); saved.Revision() <= settings.Of(&state, settings.Hosts).Revision() {
		sections = append(sections, saved.Section)
	}
	return sections
}
