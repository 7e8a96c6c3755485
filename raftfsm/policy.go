package raftfsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Availability selects what happens when too few replicas are left to acknowledge the primary's commits.
type Availability string

const (
	// Available reduces the number of required acknowledgements to the number of ackers that remain.
	Available Availability = "available"
	// Strict never reduces the number of required acknowledgements, so writes wait until enough ackers return.
	Strict Availability = "strict"
)

// SourceTLS selects what TLS a replica or a rebuild requires of the server that it reads from.
type SourceTLS string

const (
	// TLSAuto verifies the certificate of the source server if possible, and otherwise accepts any server with TLS.
	TLSAuto SourceTLS = "auto"
	// TLSVerified requires TLS, and a certificate of the source server that can be verified.
	TLSVerified SourceTLS = "verified"
	// TLSAny uses TLS if the source server supports it, and otherwise connects without encryption.
	TLSAny SourceTLS = "any"
)

// AcksBy selects which process on a replica's host sends the semi-sync acknowledgements.
type AcksBy string

const (
	// AcksByMysqld lets the replica's mysqld acknowledge, as in standard semi-sync replication.
	AcksByMysqld AcksBy = "mysqld"
	// AcksByAgent lets the replica's agent acknowledge, which needs far fewer disk syncs.
	AcksByAgent AcksBy = "agent"
	// AcksByAuto lets the agent acknowledge if the host's disk is slow to sync, and mysqld otherwise.
	AcksByAuto AcksBy = "auto"
)

// defaultMaxTakeover applies if MaxTakeover is not set.
const defaultMaxTakeover = 5 * time.Second

// TakeoverLimit returns MaxTakeover, or its default.
func (p *Policy) TakeoverLimit() time.Duration { return cmp.Or(p.MaxTakeover, defaultMaxTakeover) }

// ThrottledLag returns the time that a replica's backlog takes once writers are throttled. The rest of MaxTakeover is
// for the other steps of a failover, and for errors in the estimate. It stays well below MaxAckerLag, so that such a
// replica still counts as healthy.
func (p *Policy) ThrottledLag() time.Duration {
	return min(p.TakeoverLimit()*6/10, cmp.Or(p.MaxAckerLag, DefaultPolicy().MaxAckerLag)/4)
}

// Policy holds the cluster-wide settings that operators can change. In JSON, durations are in nanoseconds.
type Policy struct {
	// Acks is how many acknowledgements a commit should wait for. A negative value means half of the data members.
	Acks         int           `json:"acks"`
	Availability Availability  `json:"availability"`
	DeadAfter    time.Duration `json:"dead_after"`    // silence after which a node counts as dead
	Lease        time.Duration `json:"lease"`         // how long the primary stays writable without a renewal from the coordinator
	AckerGone    time.Duration `json:"acker_gone"`    // an acker that is detached this long leaves the ack set
	AcksShort    time.Duration `json:"acks_short"`    // with Available, how long too few ackers may be connected before commits wait for fewer
	AckStalled   time.Duration `json:"ack_stalled"`   // with Available, how long a commit may wait for connected ackers before commits wait for fewer
	HungAfter    time.Duration `json:"hung_after"`    // a mysqld that does not respond this long is hung
	MaxAckerLag  time.Duration `json:"max_acker_lag"` // an acker that lags more than this leaves the ack set, if enough others remain
	CoolDown     time.Duration `json:"cool_down"`     // a live primary is not replaced again within this time
	MaxVoters    int           `json:"max_voters"`
	ForgetAfter  time.Duration `json:"forget_after"` // a voter that is dead this long is replaced
	// RebuildDiverged allows a diverged node to be rebuilt automatically.
	RebuildDiverged bool `json:"rebuild_diverged"`
	// RebuildBroken is how long an applier may be stopped by an error before its node is rebuilt, if
	// RebuildDiverged allows that. Zero means never.
	RebuildBroken time.Duration `json:"rebuild_broken,omitempty"`
	// RebuildKeepOld keeps a node's old data until its next rebuild, even if the copy has all their transactions.
	RebuildKeepOld bool `json:"rebuild_keep_old,omitempty"`
	// MaxRebuilds is how many rebuilds may run at once. Zero selects the default.
	MaxRebuilds int  `json:"max_rebuilds,omitempty"`
	Paused      bool `json:"paused,omitempty"` // no automatic failover; leases are still granted
	// CompressLog enables binary log compression, unless a server's configuration sets it.
	CompressLog bool `json:"compress_log,omitempty" level:"2"`
	// AcksBy selects the process that acknowledges. Empty means AcksByMysqld, as in releases without this setting.
	AcksBy AcksBy `json:"acks_by,omitempty" level:"2"`
	// MaxTakeover limits the time that a replica would need to apply its backlog in a failover. An agent that sends
	// the acknowledgements delays them, which slows down writers, to keep to the limit. Zero selects the default.
	MaxTakeover time.Duration `json:"max_takeover,omitempty" level:"2"`
	// SourceTLS is the TLS requirement for replication and rebuilds. Empty means TLSAuto.
	SourceTLS SourceTLS `json:"source_tls,omitempty" level:"2"`
	// RouterDrain is how long a switchover waits for routers, at each of its two steps. Zero selects the default.
	RouterDrain time.Duration `json:"router_drain,omitempty" level:"3"`
	// SpreadZones makes each commit reach two zones, and spreads the Raft votes over the zones, where that is possible.
	SpreadZones bool `json:"spread_zones,omitempty" level:"3"`
	// PrimaryZones are the zones that are preferred for the next primary.
	PrimaryZones ZoneList `json:"primary_zones,omitempty" level:"3"`
}

// DefaultPolicy returns the policy of a new cluster. The documentation gives the reasons for each value.
func DefaultPolicy() Policy {
	return Policy{
		Acks:            -1,
		Availability:    Available,
		DeadAfter:       1500 * time.Millisecond,
		Lease:           5 * time.Second,
		AckerGone:       2 * time.Second,
		AcksShort:       time.Second,
		AckStalled:      10 * time.Second,
		HungAfter:       3 * time.Second,
		MaxAckerLag:     30 * time.Second,
		CoolDown:        10 * time.Second,
		MaxVoters:       5,
		ForgetAfter:     10 * time.Minute,
		RebuildDiverged: true,
		RebuildBroken:   10 * time.Minute,
		MaxRebuilds:     2,
		AcksBy:          AcksByAgent,
		SpreadZones:     true,
	}
}

// rebuildCap returns MaxRebuilds, or the default for a policy that was stored before the setting existed.
func (p *Policy) rebuildCap() int {
	return cmp.Or(p.MaxRebuilds, DefaultPolicy().MaxRebuilds)
}

// PolicyField is one setting, under the name that operators use.
type PolicyField struct {
	Name string
	Get  func(*Policy) string
	Set  func(*Policy, string) error
}

// PolicyFields are all settings, in the order in which they are shown.
var PolicyFields = []PolicyField{
	{"acks", func(p *Policy) string {
		if p.Acks < 0 {
			return "half"
		}
		return strconv.Itoa(p.Acks)
	}, func(p *Policy, v string) (err error) {
		p.Acks = -1
		if v != "half" {
			p.Acks, err = parseInt(v, 0, 100)
		}
		return err
	}},
	{"availability", func(p *Policy) string { return string(p.Availability) }, func(p *Policy, v string) error {
		if a := Availability(v); a != Available && a != Strict {
			return fmt.Errorf("%q is neither %s nor %s", v, Available, Strict)
		}
		p.Availability = Availability(v)
		return nil
	}},
	durationField("dead_after", func(p *Policy) *time.Duration { return &p.DeadAfter }, time.Second, time.Minute),
	durationField("lease", func(p *Policy) *time.Duration { return &p.Lease }, 2*time.Second, time.Minute),
	durationField("acker_gone", func(p *Policy) *time.Duration { return &p.AckerGone }, time.Second, time.Hour),
	durationField("acks_short", func(p *Policy) *time.Duration { return &p.AcksShort }, 500*time.Millisecond, time.Hour),
	durationField("ack_stalled", func(p *Policy) *time.Duration { return &p.AckStalled }, 2*time.Second, time.Hour),
	durationField("hung_after", func(p *Policy) *time.Duration { return &p.HungAfter }, time.Second, time.Hour),
	durationField("max_acker_lag", func(p *Policy) *time.Duration { return &p.MaxAckerLag }, time.Second, 24*time.Hour),
	durationField("cool_down", func(p *Policy) *time.Duration { return &p.CoolDown }, 0, 24*time.Hour),
	{"max_voters", func(p *Policy) string { return strconv.Itoa(p.MaxVoters) }, func(p *Policy, v string) error {
		n, err := parseInt(v, 1, 9)
		if err == nil && n%2 == 0 {
			err = errors.New("an even number of voters tolerates no more failures than one voter fewer")
		}
		p.MaxVoters = n
		return err
	}},
	durationField("forget_after", func(p *Policy) *time.Duration { return &p.ForgetAfter }, time.Minute, 365*24*time.Hour),
	boolField("rebuild_diverged", func(p *Policy) *bool { return &p.RebuildDiverged }),
	durationField("rebuild_broken", func(p *Policy) *time.Duration { return &p.RebuildBroken }, 0, 365*24*time.Hour),
	boolField("rebuild_keep_old", func(p *Policy) *bool { return &p.RebuildKeepOld }),
	{"max_rebuilds", func(p *Policy) string { return strconv.Itoa(p.rebuildCap()) }, func(p *Policy, v string) (err error) {
		p.MaxRebuilds, err = parseInt(v, 1, 100)
		return err
	}},
	choiceField("source_tls", func(p *Policy) *SourceTLS { return &p.SourceTLS }, TLSAuto, TLSVerified, TLSAny),
	boolField("compress_log", func(p *Policy) *bool { return &p.CompressLog }),
	choiceField("acks_by", func(p *Policy) *AcksBy { return &p.AcksBy }, AcksByMysqld, AcksByAgent, AcksByAuto),
	{"max_takeover", func(p *Policy) string { return p.TakeoverLimit().String() }, func(p *Policy, v string) error {
		if err := durationField("", func(p *Policy) *time.Duration { return &p.MaxTakeover }, time.Second, time.Hour).Set(p, v); err != nil {
			return err
		}
		if p.MaxTakeover == defaultMaxTakeover {
			p.MaxTakeover = 0
		}
		return nil
	}},
	{"router_drain", func(p *Policy) string { return p.DrainLimit().String() }, func(p *Policy, v string) error {
		err := durationField("", func(p *Policy) *time.Duration { return &p.RouterDrain }, 100*time.Millisecond, 30*time.Second).Set(p, v)
		if p.RouterDrain == defaultRouterDrain {
			p.RouterDrain = 0
		}
		return err
	}},
	boolField("spread_zones", func(p *Policy) *bool { return &p.SpreadZones }),
	{"primary_zones", func(p *Policy) string { return cmp.Or(string(p.PrimaryZones), anyZone) }, func(p *Policy, v string) (err error) {
		p.PrimaryZones, err = parseZoneList(v)
		return err
	}},
	boolField("paused", func(p *Policy) *bool { return &p.Paused }),
}

func durationField(name string, at func(*Policy) *time.Duration, lowest, highest time.Duration) PolicyField {
	return PolicyField{name, func(p *Policy) string { return at(p).String() }, func(p *Policy, v string) error {
		d, err := time.ParseDuration(v)
		if err == nil && (d < lowest || d > highest) {
			err = fmt.Errorf("%s is not between %s and %s", d, lowest, highest)
		}
		*at(p) = d
		return err
	}}
}

func boolField(name string, at func(*Policy) *bool) PolicyField {
	return PolicyField{name, func(p *Policy) string { return strconv.FormatBool(*at(p)) }, func(p *Policy, v string) (err error) {
		*at(p), err = strconv.ParseBool(v)
		return err
	}}
}

// choiceField returns a setting with a fixed set of values. The first is the default, and is stored as "".
func choiceField[T ~string](name string, at func(*Policy) *T, choices ...T) PolicyField {
	return PolicyField{name, func(p *Policy) string { return string(cmp.Or(*at(p), choices[0])) }, func(p *Policy, v string) error {
		switch {
		case T(v) == choices[0]:
			*at(p) = ""
		case slices.Contains(choices, T(v)):
			*at(p) = T(v)
		default:
			return fmt.Errorf("%q is not one of %s", v, strings.Join(collect(choices, func(c T) string { return string(c) }), ", "))
		}
		return nil
	}}
}

func parseInt(v string, lowest, highest int) (int, error) {
	n, err := strconv.Atoi(v)
	if err == nil && (n < lowest || n > highest) {
		err = fmt.Errorf("%d is not between %d and %d", n, lowest, highest)
	}
	return n, err
}

// With returns the policy with the given name=value settings changed. It reports all errors at once.
func (p Policy) With(settings ...string) (Policy, error) {
	var errs []error
	for _, setting := range settings {
		name, value, ok := strings.Cut(setting, "=")
		field, known := find(PolicyFields, func(f PolicyField) bool { return f.Name == name })
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("%q: want name=value", setting))
		case !known:
			errs = append(errs, fmt.Errorf("%s: no such setting; the settings are %s", name, strings.Join(PolicyNames(), ", ")))
		default:
			if err := field.Set(&p, value); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, err))
			}
		}
	}
	if len(errs) == 0 && p.DeadAfter >= p.Lease {
		errs = append(errs, fmt.Errorf("dead_after (%s) has to be shorter than lease (%s)", p.DeadAfter, p.Lease))
	}
	return p, errors.Join(errs...)
}

// PolicyNames returns the names of all settings.
func PolicyNames() []string {
	return collect(PolicyFields, func(f PolicyField) string { return f.Name })
}

// ForNewHosts returns the policy of a cluster that is restored from this one's backup. Its hosts may be in other zones,
// and nobody has paused its failover.
func (p Policy) ForNewHosts() Policy {
	d := DefaultPolicy()
	p.Paused = d.Paused
	p.PrimaryZones = d.PrimaryZones
	return p
}
