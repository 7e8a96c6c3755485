package settings

import (
	"maps"
	"strconv"
	"time"

	"ha/config"
	"ha/internal/statefile"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Hosts is the section with mysqld's options, the notifications and the HTTP endpoints.
const Hosts = "hosts"

// revisionKey is the value of Hosts that grows with each change. A Raft index would start again after a recovery.
const revisionKey = "revision"

// Revision orders the versions of the section Hosts. It is 0 if nothing was ever set.
func (s Section) Revision() int64 {
	n, _ := strconv.ParseInt(s.Values[revisionKey], 10, 64)
	return n
}

// Public returns a copy of the values of the section Hosts, with a placeholder for the credential.
func (s Section) Public() map[string]string {
	values := map[string]string{}
	maps.Copy(values, s.Values)
	delete(values, revisionKey)
	return values
}

// Open is like Public, but decrypts the credential. If that fails, it returns the other values and an error.
func (s Section) Open(secrets wire.Secrets) (map[string]string, error) {
	values := s.Public()
	delete(values, config.WebhookKey)
	err := s.Unseal(secrets, &values)
	return values, err
}

// With returns the next revision of the section Hosts. An empty value removes a setting.
func (s Section) With(changes map[string]string, secrets wire.Secrets) (next Section, err error) {
	next = Section{Values: s.Public(), Sealed: s.Sealed}
	maps.Copy(next.Values, changes)
	maps.DeleteFunc(next.Values, func(_, value string) bool { return value == "" })
	next.Values[revisionKey] = strconv.FormatInt(max(s.Revision()+1, time.Now().UnixMilli()), 10)
	if url, named := changes[config.WebhookKey]; url != "" {
		next.Values[config.WebhookKey] = config.Hidden
		err = next.Seal(secrets, map[string]string{config.WebhookKey: url})
	} else if named {
		next.Sealed = nil
	}
	return next, err
}

// FirstHosts returns the shared records of a new cluster whose section Hosts has these values, and no credential.
func FirstHosts(values map[string]string) ([]raftfsm.SharedRecord, error) {
	if len(values) == 0 {
		return nil, nil
	}
	section, err := Section{}.With(values, wire.Secrets{})
	if err != nil {
		return nil, err
	}
	text, err := section.Encode()
	return []raftfsm.SharedRecord{{Key: Key(Hosts), Text: text}}, err
}

// Copy is the section Hosts as a host last saw it. A restarted agent uses it until it has a quorum.
type Copy struct {
	Section
	Cluster string `json:"cluster"`
}

// ReadCopy reads the copy in an agent's data directory. It returns the zero value if none can be read, which
// any settings in the replicated state replace.
func ReadCopy(dir string) (c Copy) {
	c, _, _ = statefile.ReadJSON[Copy](statefile.Settings.In(dir))
	return c
}

// Write saves the copy in an agent's data directory.
func (c Copy) Write(dir string) error {
	return statefile.Settings.In(dir).WriteJSON(c)
}
