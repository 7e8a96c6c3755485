package raftfsm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

const maxHistory = 100

// Machine applies commands to a State.
type Machine struct {
	State State
}

// Result is the outcome of Apply.
type Result struct {
	// Dropped says why the command changed nothing. It is empty if the command was applied.
	Dropped string
}

// Apply changes the state by the command committed at index. It is deterministic: the same entries produce
// the same state on every node. A command that is invalid in the current state changes nothing, and the
// result says why.
func (m *Machine) Apply(index uint64, c Command) Result {
	s := m.State.Clone()
	if why := (mutation{&s}).apply(index, c); why != "" {
		return Result{Dropped: why}
	}
	s.recordEvent(index, &m.State, c)
	m.State = s
	return Result{}
}

// Snapshot returns the encoded state.
func (m *Machine) Snapshot() ([]byte, error) { return json.Marshal(m.State) }

// Restore replaces the state with a snapshot.
func (m *Machine) Restore(b []byte) error {
	var s State
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("restore state: %w", err)
	}
	m.State = s
	return nil
}

// mutation applies commands to a State. Its methods return why a command is dropped, or "" if it
// was applied.
type mutation struct{ *State }

func (s mutation) apply(index uint64, c Command) string {
	switch c.Kind {
	case CmdBootstrap:
		return s.bootstrap(index, c)
	case CmdMember:
		if c.On != 0 && c.On != s.Version { // On is 0 when a node updates its own member record
			return fmt.Sprintf("decided on version %d, state is at %d", c.On, s.Version)
		}
		return s.putMember(c)
	case CmdCheckpoint:
		s.addCheckpoints(c.Checkpoints)
		return ""
	case CmdNote:
		return s.checkNote(c)
	case CmdSharedRecord:
		return s.putRecord(index, c)
	}
	if c.On != s.Version {
		return fmt.Sprintf("decided on version %d, state is at %d", c.On, s.Version)
	}
	var why string
	authorizes := true
	switch c.Kind {
	case CmdRemoveMember:
		why = s.removeMember(c)
	case CmdPolicy:
		why, authorizes = s.setPolicy(c), false
	case CmdLevel:
		why, authorizes = s.setLevel(c), false
	case CmdBreak:
		why, authorizes = s.setBreak(index, c), false
	case CmdRollback:
		s.rollBack(c)
		authorizes = false
	case CmdGaps:
		s.applyGaps(c)
		authorizes = false
	case CmdRevoke:
		why = s.revoke(index, c)
	case CmdFinal:
		why, authorizes = s.setFinal(c), false
	case CmdUnacked:
		why, authorizes = s.setUnacked(c), false
	case CmdPromote:
		why = s.promote(index, c)
	case CmdSettle:
		why = s.settle(index, c)
	case CmdRequest:
		why = s.setRequest(index, c)
	case CmdResume:
		why = s.resume(index, c)
	case CmdIntent:
		why = s.setIntent(c)
	case CmdAcks:
		why = s.setAcks(c)
	case CmdExternal:
		why = s.setExternal(c)
	case CmdCutover:
		why = s.cutover(index, c)
	case CmdHandBack:
		why = s.handBack(index, c)
	case CmdMaintain:
		why = s.setMaintenance(c)
	case CmdRebuild:
		why = s.startRebuild(index, c)
	case CmdRebuildEnd:
		why = s.endRebuild(c)
	case CmdRebuildRequest: // AuthIndex stays unchanged, because no order is sent until the rebuild itself is committed
		why, authorizes = s.requestRebuild(index, c), false
	case CmdCancel:
		why = s.cancelRebuild(c)
	default:
		panic(fmt.Sprintf("unknown command %q: this node runs an older release of ha than the rest of the cluster", c.Kind))
	}
	if why != "" {
		return why
	}
	s.Version++
	if authorizes {
		s.AuthIndex = index
	}
	return ""
}

func (s mutation) bootstrap(index uint64, c Command) string {
	if s.Cluster != "" {
		return "already founded"
	}
	s.Cluster, s.Policy, s.AgentPassword, s.Level = c.Cluster, *c.Policy, c.AgentPassword, c.Level
	s.External = c.External
	s.Histories = c.Histories
	for _, r := range c.Records {
		if why := s.putRecord(index, Command{SharedRecord: &r}); why != "" {
			return why
		}
	}
	s.Version++
	if c.Member != nil { // add the first member in the same log entry, so that no joining node can become a member before it
		return s.putMember(c)
	}
	return ""
}

func (s mutation) putMember(c Command) string {
	m := *c.Member
	for _, o := range s.Members {
		if o.Name == m.Name && o.ID != m.ID {
			return "name " + m.Name + " is taken by " + string(o.ID)
		}
	}
	if refusal := s.CheckFlavor(m, c.Flavor); refusal.Code != "" {
		return refusal.Text
	}
	i, ok := s.memberIndex(m.ID)
	if ok {
		if s.Members[i] == m {
			return "unchanged"
		}
		if a, in := s.Acker(m.ID); in && a.ServerUUID != m.ServerUUID {
			return "server_uuid of an acker cannot change: it has to leave the ack set first"
		}
		if s.Members[i].ServerUUID != m.ServerUUID { // the data were replaced, so the old checkpoint no longer applies
			s.dropCheckpoint(m.ID)
		}
		if c.On == 0 { // the node may not know the latest maintenance settings, so keep the recorded ones
			m.Maintenance, m.MaintainedUntil = s.Members[i].Maintenance, s.Members[i].MaintainedUntil
		}
		s.Members[i] = m
	} else {
		s.Members = slices.Insert(s.Members, i, m)
	}
	if s.Founder == "" && !m.Witness {
		s.Founder = m.ID
		s.Flavor = c.Flavor
	}
	s.Version++
	return ""
}

// removeMember removes a node that nothing depends on any more.
func (s mutation) removeMember(c Command) string {
	if _, ok := s.Member(c.Node); !ok {
		return "no such member"
	}
	if c.Node == s.Primary {
		return "the primary cannot be removed"
	}
	if s.IsAcker(c.Node) {
		return "a member cannot be removed while it is in the ack set"
	}
	s.Members = slices.DeleteFunc(s.Members, func(m Member) bool { return m.ID == c.Node })
	s.removeRebuildsOf(c.Node, c.At)
	s.dropCheckpoint(c.Node)
	s.Targets = slices.DeleteFunc(s.Targets, func(id NodeID) bool { return id == c.Node })
	s.Left = slices.DeleteFunc(s.Left, func(l Left) bool { return l.Node == c.Node })
	return ""
}

func (s mutation) setPolicy(c Command) string {
	if s.Policy == *c.Policy {
		return "unchanged"
	}
	if err := s.CheckPolicy(*c.Policy); err != nil {
		return err.Error()
	}
	s.Policy = *c.Policy
	return ""
}

// revoke starts to close the current epoch. The ack set, K and the floor stay, because they determine which
// members must be sealed. A half-finished change of the ack set (Intent) is dropped. That is safe, because the
// recorded values require at least as many members to be sealed as the new ones would.
func (s mutation) revoke(index uint64, c Command) string {
	if c.Epoch != s.Epoch {
		return fmt.Sprintf("epoch is %d", s.Epoch)
	}
	if s.Phase == PhaseRevoke {
		return "already being closed"
	}
	s.Phase = PhaseRevoke
	s.PhaseIndex = index
	s.Why = c.Why
	s.Cause = c.Cause
	s.Intent = nil
	return ""
}

// promote starts the next epoch in one commit, before any order is sent (R4).
func (s mutation) promote(index uint64, c Command) string {
	if s.Phase != PhaseRevoke {
		return "no epoch is being closed"
	}
	if c.Epoch != s.Epoch+1 {
		return fmt.Sprintf("epoch is %d", s.Epoch)
	}
	if p, ok := s.Member(c.Primary); !ok || p.Witness {
		return "the node to be promoted is not a member with a mysqld"
	}
	if s.Rebuilding(c.Primary) {
		return "the node to be promoted is being rebuilt"
	}
	if why := s.checkAcks(c.Primary, c.Ackers, c.K); why != "" {
		return why
	}
	if c.Lossy && (s.Request == nil || !s.Request.AllowLoss) {
		return "no operator has accepted data loss"
	}
	if !c.Lossy && !c.Floor.Contains(s.Floor) {
		return "the candidate lacks transactions that the last primary had at its promotion"
	}
	s.forkAtPromotion(c)
	if n := len(s.History); n > 0 {
		s.History[n-1].Why, s.History[n-1].Cause, s.History[n-1].Lossy = s.Why, s.Cause, c.Lossy
		s.History[n-1].Target = s.switchoverTarget()
	}
	s.History = append(s.History, EpochRecord{Epoch: c.Epoch, Primary: c.Primary, UUID: c.PrimaryUUID, Async: c.K == 0})
	if n := len(s.History) - maxHistory; n > 0 {
		s.LossForgotten = s.LossForgotten || slices.ContainsFunc(s.History[:n], func(r EpochRecord) bool { return r.Lossy || r.Async })
		s.History = slices.Delete(s.History, 0, n)
	}
	s.Epoch = c.Epoch
	former := s.Primary
	s.Primary = c.Primary
	s.PrimaryUUID = c.PrimaryUUID
	s.Ackers = sortAckers(c.Ackers)
	s.K = c.K
	s.Floor = c.Floor
	s.Left = nil
	for i, m := range s.Members { // an acker may have a new server_uuid, for example after a truncation
		if a, acker := s.Acker(m.ID); acker {
			if s.At(LevelKeepsLog) && a.ServerUUID != m.ServerUUID { // the member's data may have been wiped, so its checkpoint no longer applies
				s.dropCheckpoint(m.ID)
			}
			s.Members[i].ServerUUID = a.ServerUUID
		}
	}
	s.adoptPrimary(index)
	s.rebaseGaps(c, former)
	if c.Lossy && s.At(levelBreaks) {
		s.LossAt = c.At
	}
	s.Phase = PhasePromote
	s.PhaseIndex = index
	s.Request = nil
	s.Final = nil
	s.Unacked = false
	if w, ok := s.RebuildRequest(s.Primary); ok {
		s.recordResult(RebuildResult{Recipient: s.Primary, Request: w.Index, Err: "it became the primary", At: c.At})
	}
	return ""
}

func (s mutation) settle(index uint64, c Command) string {
	if s.Phase != PhasePromote || c.Epoch != s.Epoch {
		return "nothing to settle"
	}
	s.Phase = PhaseSettled
	s.PhaseIndex = index
	s.Why = ""
	s.Cause = ""
	return ""
}

func (s mutation) setIntent(c Command) string {
	if s.Phase != PhaseSettled {
		return "no settled primary"
	}
	if s.Intent != nil && c.Intent != nil {
		return "another change of the ack set is under way"
	}
	if s.Request != nil && c.Intent != nil {
		return "a " + string(s.Request.Kind) + " is under way"
	}
	s.Intent = c.Intent
	return ""
}

// setAcks changes the ack set or the number of required acknowledgements, one step at a time (R5).
func (s mutation) setAcks(c Command) string {
	if s.Phase != PhaseSettled && s.Phase != PhasePromote {
		return "no primary"
	}
	if why := s.checkAcks(s.Primary, c.Ackers, c.K); why != "" {
		return why
	}
	if why := s.checkStep(c.Ackers, c.K); why != "" {
		return why
	}
	if i := s.Intent; i != nil && i.Kind == IntentRemove && len(c.Ackers) < len(s.Ackers) {
		s.Left = append(s.Left, Left{i.Node, s.AuthIndex}) // every order to acknowledge that this node was sent is older than AuthIndex
	}
	for _, a := range c.Ackers {
		if !s.IsAcker(a.Node) {
			s.updateMember(a.Node, func(m *Member) { m.RebuildsFailed, m.FailedCode = 0, "" }) // the node is healthy again
		}
	}
	s.Ackers = sortAckers(c.Ackers)
	s.K = c.K
	s.Intent = nil
	s.Left = slices.DeleteFunc(s.Left, func(l Left) bool { return s.IsAcker(l.Node) })
	slices.SortFunc(s.Left, func(a, b Left) int { return cmp.Compare(a.Node, b.Node) })
	// Once K rises above 0, the epoch is no longer asynchronous: the acknowledged test commit (barrier) that
	// preceded the increase proved that the ackers hold all earlier transactions.
	s.History[len(s.History)-1].Async = c.K == 0
	return ""
}

// checkStep rejects the removal of an acker, or an increase of K, that was not announced by an Intent (R5). Both
// changes let a failover seal fewer ackers, so they must take effect on the primary before they are recorded.
func (s mutation) checkStep(ackers []Acker, k int) string {
	lost := slices.Clone(s.Ackers)
	for _, a := range ackers {
		lost = slices.DeleteFunc(lost, func(o Acker) bool { return o == a })
	}
	i := s.Intent
	sameAckers := len(lost) == 0 && len(ackers) == len(s.Ackers)
	oneAckerLess := len(lost) == 1 && len(ackers) == len(s.Ackers)-1
	raiseAnnounced := i != nil && i.Kind == IntentRaise && i.K == k && sameAckers
	removalAnnounced := i != nil && i.Kind == IntentRemove && oneAckerLess && i.Node == lost[0].Node && k == s.K
	switch {
	case k > s.K && !raiseAnnounced:
		return "an increase of the required acknowledgements must first be announced in the Raft log"
	case len(lost) > 0 && !removalAnnounced:
		return "the removal of an acker must first be announced in the Raft log"
	}
	return ""
}

// checkAcks rejects an invalid ack set.
func (s mutation) checkAcks(primary NodeID, ackers []Acker, k int) string {
	if k < 0 {
		return "k is negative"
	}
	if k > 1 && s.Flavor.OneAck {
		return s.Flavor.Name() + " cannot wait for more than one acknowledgement"
	}
	if k > len(ackers) {
		return "more acknowledgements are required than there are ackers"
	}
	for i, a := range ackers {
		m, ok := s.Member(a.Node)
		was := s.IsAcker(a.Node) // a witness may since have been configured not to keep the log
		switch {
		case slices.ContainsFunc(ackers[:i], func(o Acker) bool { return o.Node == a.Node }):
			return "acker " + m.Name + " is named twice"
		case !ok, m.Witness && !m.KeepsLog && !was:
			return "acker " + string(a.Node) + " does not receive the binary log"
		case a.Node == primary:
			return "the primary cannot acknowledge its own commits"
		case a.ServerUUID == "":
			return "acker " + m.Name + " has no server_uuid"
		}
		if s.Rebuilding(a.Node) {
			return "acker " + m.Name + " is being rebuilt"
		}
	}
	return ""
}

func (s mutation) dropCheckpoint(id NodeID) {
	s.Checkpoints = slices.DeleteFunc(s.Checkpoints, func(p Checkpoint) bool { return p.Node == id })
}

func (s mutation) addCheckpoints(ps []Checkpoint) {
	for _, p := range ps {
		if _, ok := s.Member(p.Node); !ok {
			continue
		}
		i, ok := slices.BinarySearchFunc(s.Checkpoints, p.Node, func(c Checkpoint, id NodeID) int {
			return cmp.Compare(c.Node, id)
		})
		if ok { // a checkpoint only grows, so that a later loss of transactions on the node can be detected
			s.Checkpoints[i].Set = s.Checkpoints[i].Set.Union(p.Set)
		} else {
			s.Checkpoints = slices.Insert(s.Checkpoints, i, p)
		}
	}
}

// sortAckers returns a sorted copy. It returns nil for an empty slice, because JSON encoding turns that into nil too.
func sortAckers(as []Acker) []Acker {
	if len(as) == 0 {
		return nil
	}
	as = slices.Clone(as)
	slices.SortFunc(as, func(a, b Acker) int { return cmp.Compare(a.Node, b.Node) })
	return as
}
