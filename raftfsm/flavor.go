package raftfsm

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"ha/internal/coded"
)

// levelFlavor is the first level at which a cluster can consist of servers other than MySQL.
const levelFlavor = 3

// levelAgentAcks is the first level at which agents and witnesses can acknowledge the commits of every flavor.
const levelAgentAcks = 4

// Flavor describes the kind of server that all data members run, by how it differs from MySQL. The zero value is
// MySQL. The first data member determines a cluster's flavor, which never changes.
type Flavor struct {
	// Product is the name of the server, or empty for MySQL. No decision depends on which name it is.
	Product string `json:"product,omitempty" level:"3"`
	// OneAck is true if a commit cannot wait for more than one acknowledgement (ackset_limit.go).
	OneAck bool `json:"one_ack,omitempty" level:"3"`
	// NoAgentAcks is true if neither an agent nor a witness can acknowledge commits below levelAgentAcks.
	NoAgentAcks bool `json:"no_agent_acks,omitempty" level:"3"`
	// NoCompression is true if the binary log cannot be compressed.
	NoCompression bool `json:"no_compression,omitempty" level:"3"`
	// EarlyGTIDs is true if a primary reports a transaction as executed before it is durable and acknowledged.
	EarlyGTIDs bool `json:"early_gtids,omitempty" level:"3"`
	// DropsRelayLog is true if a replica cannot keep its unapplied transactions when its source changes.
	DropsRelayLog bool `json:"drops_relay_log,omitempty" level:"3"`
	// SafeShutdown is true if a primary that shuts down never reports success for an unacknowledged commit.
	SafeShutdown bool `json:"safe_shutdown,omitempty" level:"3"`
	// KillReleases is true if a client can make a single commit finish unacknowledged, by killing its statement.
	KillReleases bool `json:"kill_releases,omitempty" level:"3"`
	// SlowSeal is true if an acker needs a second to stop receiving from a primary that does not answer.
	SlowSeal bool `json:"slow_seal,omitempty" level:"3"`
}

// Name returns the name of the server for messages.
func (f Flavor) Name() string { return cmp.Or(f.Product, "MySQL") }

// SealDelay returns how much longer than usual it takes to seal an acker whose primary does not answer.
func (f Flavor) SealDelay() time.Duration {
	if f.SlowSeal {
		return 1100 * time.Millisecond
	}
	return 0
}

// AgentsCanAck reports whether the cluster's agents and witnesses can acknowledge commits.
func (s *State) AgentsCanAck() bool { return s.agentsCanAck(s.Flavor) }

func (s *State) agentsCanAck(f Flavor) bool { return !f.NoAgentAcks || s.At(levelAgentAcks) }

// CheckPolicy returns an error for each setting that the cluster's flavor does not support.
func (s *State) CheckPolicy(p Policy) error { return s.checkPolicy(s.Flavor, p) }

func (s *State) checkPolicy(f Flavor, p Policy) error {
	var errs []error
	if f.OneAck && p.Acks > 1 {
		errs = append(errs, fmt.Errorf("acks: %s cannot wait for more than one acknowledgement; use 0, 1 or half", f.Name()))
	}
	if !s.agentsCanAck(f) && p.AcksBy != "" && p.AcksBy != AcksByMysqld {
		errs = append(errs,
			fmt.Errorf("acks_by: agents can acknowledge the commits of %s only when all of them run release 0.4.0 or later; upgrade them, or use %s",
				f.Name(), AcksByMysqld))
	}
	if f.NoCompression && p.CompressLog {
		errs = append(errs, fmt.Errorf("compress_log: %s cannot compress the transactions in its binary log; use false", f.Name()))
	}
	return errors.Join(errs...)
}

// CheckServer refuses a server of another flavor than the cluster's. name is the name of its node.
func (s *State) CheckServer(name string, f Flavor) Refusal {
	if s.Founder == "" || f.Product == s.Flavor.Product {
		return Refusal{}
	}
	return Member{Name: name}.refusal(coded.CodeOtherFlavor,
		fmt.Sprintf("has %s installed, but the cluster runs %s: install %[2]s there, or name its server in mysql.mysqld",
			f.Name(), s.Flavor.Name()))
}

// CheckFlavor returns why a node may not join the cluster because of its flavor f or its role. If the node is the first
// data member, everything that the cluster has so far must suit its flavor.
func (s *State) CheckFlavor(m Member, f Flavor) Refusal {
	switch _, known := s.Member(m.ID); {
	case m.Witness:
		return s.checkWitness(s.Flavor, m)
	case s.Founder != "" && known: // a member whose server was exchanged keeps its vote, and reports the problem
		return Refusal{}
	case s.Founder != "":
		return s.CheckServer(m.Name, f)
	case f != Flavor{} && !s.At(levelFlavor):
		return m.refusal(coded.CodeOldRelease, "runs "+f.Name()+", which the release of the cluster's agents does not support: upgrade them first")
	}
	for _, o := range s.Members {
		if refusal := s.checkWitness(f, o); refusal.Code != "" {
			return refusal
		}
	}
	if err := s.checkPolicy(f, s.Policy); err != nil {
		return m.refusal(coded.CodeMySQLOnly, "cannot join until `ha config set` has changed these settings: "+err.Error())
	}
	return Refusal{}
}

// otherFlavor reports whether a member runs, or has installed, a server of another flavor than the cluster's.
func (d *facts) otherFlavor(id NodeID) bool {
	r := d.v.Node(id).Report
	runsOther := r != nil && r.Version != "" && r.Flavor.Product != d.s.Flavor.Product
	return runsOther || HasProblem(r, coded.CodeOtherFlavor)
}

func (s *State) checkWitness(f Flavor, m Member) Refusal {
	if m.KeepsLog && !s.agentsCanAck(f) {
		return m.refusal(coded.CodeMySQLOnly, "is a witness that acknowledges commits, which with "+f.Name()+
			" needs release 0.4.0 on all agents: upgrade them, or remove `acknowledge = true` from its configuration and restart its agent")
	}
	return Refusal{}
}
