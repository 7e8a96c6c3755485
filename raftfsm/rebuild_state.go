package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
)

// Copying holds the options for copying a donor's data in a rebuild.
type Copying struct {
	// Engine is the copy method. If it is empty, a Rebuild uses CLONE, and a RebuildRequest uses the first engine
	// that works.
	Engine Engine `json:"engine,omitempty"`
	// Throttle limits the copy's speed, in bytes per second. Zero means no limit.
	Throttle int64 `json:"throttle,omitempty"`
	// InPlace removes the old data before the copy is made, for a disk that cannot hold both the old and new data.
	InPlace bool `json:"in_place,omitempty"`
}

// RebuildRequest is a rebuild that an operator has requested and that has not finished. It survives failed
// attempts. A Rebuild is started for it only after the recipient has left the ack set.
type RebuildRequest struct {
	Recipient NodeID `json:"recipient"`
	// From is the requested donor, or empty for the best one.
	From NodeID `json:"from,omitempty"`
	Copying
	By    string `json:"by,omitempty"` // who made the request, for display
	Index uint64 `json:"index"`        // the Raft index of the command that recorded the request
	// Failed is the donor of the last failed attempt; another one is preferred. Err says why the attempt
	// failed.
	Failed NodeID `json:"failed,omitempty"`
	Err    string `json:"err,omitempty" level:"2"`
}

// Rebuild is a rebuild in progress, also called a rebuild lease: the permission to copy the data of Donor to
// Recipient. It lasts until the recipient reports the result or stops reporting, or an operator cancels it.
type Rebuild struct {
	Recipient NodeID `json:"recipient"`
	Donor     NodeID `json:"donor"`
	Index     uint64 `json:"index"` // the Raft index of the command that started the rebuild
	Why       string `json:"why,omitempty"`
	// Request is the Raft index of the operator's request for this rebuild, or 0 for an automatic rebuild.
	Request uint64 `json:"wish,omitempty"`
	// Broken is true if an applier error caused the rebuild.
	Broken bool `json:"broken,omitempty"`
	Copying
	At int64 `json:"at,omitempty"` // when the rebuild started, in Unix milliseconds
}

// RebuildResult is the result of a member's last rebuild.
type RebuildResult struct {
	Recipient NodeID `json:"recipient"`
	Donor     NodeID `json:"donor,omitempty"` // empty if no donor was chosen
	Index     uint64 `json:"index,omitempty"` // Rebuild.Index; 0 if the rebuild never started
	Request   uint64 `json:"wish,omitempty"`
	OK        bool   `json:"ok,omitempty"`
	Canceled  bool   `json:"canceled,omitempty"`
	InPlace   bool   `json:"in_place,omitempty"` // the old data were removed first, if the rebuild got that far
	Err       string `json:"err,omitempty"`
	From      int64  `json:"from,omitempty"` // when the rebuild started, in Unix milliseconds
	At        int64  `json:"at,omitempty"`   // when the rebuild ended, in Unix milliseconds
}

// Rebuild returns the rebuild in progress whose recipient is the given node.
func (s *State) Rebuild(recipient NodeID) (Rebuild, bool) {
	return find(s.Rebuilds, func(r Rebuild) bool { return r.Recipient == recipient })
}

// RebuildRequest returns the pending request to rebuild a node.
func (s *State) RebuildRequest(recipient NodeID) (RebuildRequest, bool) {
	return find(s.RebuildRequests, func(r RebuildRequest) bool { return r.Recipient == recipient })
}

// Rebuilding reports whether a node is the recipient of a rebuild in progress.
func (s *State) Rebuilding(id NodeID) bool {
	_, ok := s.Rebuild(id)
	return ok
}

// RebuildRequested reports whether a request to rebuild a node is pending.
func (s *State) RebuildRequested(id NodeID) bool {
	_, ok := s.RebuildRequest(id)
	return ok
}

// inRebuild reports whether a node is the donor or the recipient of a rebuild.
func (s *State) inRebuild(id NodeID) bool {
	return slices.ContainsFunc(s.Rebuilds, func(r Rebuild) bool { return r.Donor == id || r.Recipient == id })
}

// requestRebuild records an operator's request. It resets the failure counts, since the operator is assumed
// to have looked into earlier failures.
func (s mutation) requestRebuild(index uint64, c Command) string {
	req := *c.RebuildRequest
	m, ok := s.Member(req.Recipient)
	donor, known := s.Member(req.From)
	switch {
	case !ok || m.Witness:
		return "the recipient is not a data member"
	case req.Recipient == s.Primary:
		return "the recipient is the primary"
	case req.From != "" && (!known || donor.Witness || req.From == req.Recipient):
		return "the donor must be another data member"
	case s.RebuildRequested(req.Recipient) || s.Rebuilding(req.Recipient):
		return "it is being rebuilt already"
	}
	req.Index = index
	s.RebuildRequests = append(s.RebuildRequests, req)
	slices.SortFunc(s.RebuildRequests, func(a, b RebuildRequest) int { return cmp.Compare(a.Recipient, b.Recipient) })
	s.updateMember(req.Recipient, func(m *Member) { m.RebuildsFailed, m.FailedCode, m.RepairRebuilds = 0, "", 0 })
	return ""
}

// cancelRebuild cancels a requested or running rebuild. No new rebuild starts until an operator requests one or the
// node is healthy again.
func (s mutation) cancelRebuild(c Command) string {
	req, requested := s.RebuildRequest(c.Node)
	r, leased := s.Rebuild(c.Node)
	if !requested && !leased {
		return "no such rebuild"
	}
	if leased {
		s.dropRebuild(c.Node)
	}
	s.recordResult(RebuildResult{
		Recipient: c.Node,
		Donor:     r.Donor,
		Index:     r.Index,
		Request:   max(req.Index, r.Request),
		Canceled:  true,
		InPlace:   r.InPlace,
		Err:       c.Why,
		From:      r.At,
		At:        c.At,
	})
	failed := maxRebuildAttempts
	if s.IsAcker(c.Node) && s.At(levelCodes) {
		failed = 0 // no copy has started: the node is healthy, and may be rebuilt automatically later
	}
	s.updateMember(c.Node, func(m *Member) { m.RebuildsFailed, m.FailedCode = failed, "" })
	return ""
}

func (s mutation) startRebuild(index uint64, c Command) string {
	r := *c.Rebuild
	if s.Phase != PhaseSettled && s.External == nil {
		return "no settled primary"
	}
	m, ok := s.Member(r.Recipient)
	if !ok || m.Witness {
		return "the recipient is not a data member"
	}
	if d, ok := s.Member(r.Donor); !ok || d.Witness || r.Donor == r.Recipient {
		return "the donor must be another data member"
	}
	if r.Recipient == s.Primary || s.External != nil && r.Recipient == s.External.Receiver {
		return "the recipient is the primary"
	}
	if s.IsAcker(r.Recipient) {
		return "the recipient is in the ack set"
	}
	if s.inRebuild(r.Recipient) || s.inRebuild(r.Donor) {
		return "the recipient or the donor is busy with another rebuild"
	}
	if w, _ := s.RebuildRequest(r.Recipient); w.Index != r.Request {
		return "an operator has requested another rebuild of the recipient"
	}
	r.Index = index
	r.At = c.At
	s.Rebuilds = append(s.Rebuilds, r)
	slices.SortFunc(s.Rebuilds, func(a, b Rebuild) int { return cmp.Compare(a.Recipient, b.Recipient) })
	return ""
}

// endRebuild ends a running rebuild, or a request that cannot be fulfilled. A request stays pending after a
// failed attempt if fewer than maxRebuildAttempts have failed, or if the error was transient.
func (s mutation) endRebuild(c Command) string {
	r, ok := s.Rebuild(c.Node)
	req, requested := s.RebuildRequest(c.Node)
	switch {
	case !ok && requested && c.Why != "":
		s.recordResult(RebuildResult{Recipient: req.Recipient, Donor: req.From, Request: req.Index, Err: c.Why, At: c.At})
		return ""
	case !ok:
		return "no such rebuild"
	}
	s.dropRebuild(c.Node)
	m, _ := s.Member(c.Node)
	failed := m.RebuildsFailed + 1
	if c.Why == "" {
		failed = 0
		s.markRebuilt(r)
	}
	s.updateMember(c.Node, func(m *Member) {
		m.RebuildsFailed = failed
		m.FailedCode = c.Code
		if r.Broken && failed == 0 {
			m.RepairRebuilds++
		}
	})
	retried := failed < maxRebuildAttempts || isTransient(c.Code)
	if failed > 0 && retried && r.Request != 0 {
		for i := range s.RebuildRequests {
			if s.RebuildRequests[i].Recipient == c.Node {
				s.RebuildRequests[i].Failed = r.Donor
				if s.At(levelCodes) {
					s.RebuildRequests[i].Err = c.Why
				}
			}
		}
		return ""
	}
	s.recordResult(RebuildResult{
		Recipient: c.Node,
		Donor:     r.Donor,
		Index:     r.Index,
		Request:   r.Request,
		OK:        c.Why == "",
		InPlace:   r.InPlace,
		Err:       c.Why,
		From:      r.At,
		At:        c.At,
	})
	return ""
}

// dropRebuild removes a running rebuild from the state. It also removes the recipient's checkpoint, because the
// recipient may no longer have those transactions.
func (s mutation) dropRebuild(id NodeID) {
	s.Rebuilds = slices.DeleteFunc(s.Rebuilds, func(r Rebuild) bool { return r.Recipient == id })
	s.dropCheckpoint(id)
}

// recordResult records the result of a rebuild, and removes the operator's request for it, if any.
func (s mutation) recordResult(r RebuildResult) {
	s.RebuildRequests = slices.DeleteFunc(s.RebuildRequests, func(w RebuildRequest) bool { return w.Recipient == r.Recipient })
	s.RebuildResults = slices.DeleteFunc(s.RebuildResults, func(o RebuildResult) bool { return o.Recipient == r.Recipient })
	s.RebuildResults = append(s.RebuildResults, r)
	slices.SortFunc(s.RebuildResults, func(a, b RebuildResult) int { return cmp.Compare(a.Recipient, b.Recipient) })
}

// removeRebuildsOf drops the rebuilds, rebuild requests and results that involve a removed member.
func (s mutation) removeRebuildsOf(id NodeID, at int64) {
	for _, w := range slices.Clone(s.RebuildRequests) {
		if w.From == id && w.Recipient != id {
			s.recordResult(RebuildResult{Recipient: w.Recipient, Donor: id, Request: w.Index, Err: "the wanted donor was forgotten", At: at})
		}
	}
	s.Rebuilds = slices.DeleteFunc(s.Rebuilds, func(r Rebuild) bool { return r.Recipient == id || r.Donor == id })
	s.RebuildRequests = slices.DeleteFunc(s.RebuildRequests, func(w RebuildRequest) bool { return w.Recipient == id })
	s.RebuildResults = slices.DeleteFunc(s.RebuildResults, func(r RebuildResult) bool { return r.Recipient == id })
}

func (s *State) rebuildEventText(c Command, because string) string {
	switch c.Kind {
	case CmdRebuildRequest:
		text := "rebuild of " + s.Name(c.RebuildRequest.Recipient) + " asked for"
		if c.RebuildRequest.From != "" {
			text += " from " + s.Name(c.RebuildRequest.From)
		}
		if c.RebuildRequest.By != "" {
			text += " by " + c.RebuildRequest.By
		}
		return text
	case CmdCancel:
		return "rebuild of " + s.Name(c.Node) + " canceled" + because
	case CmdRebuild:
		text := fmt.Sprintf("rebuilding %s from %s", s.Name(c.Rebuild.Recipient), s.Name(c.Rebuild.Donor))
		if c.Rebuild.Request == 0 { // the reason for a requested rebuild is in the request's own event
			text += ": " + c.Rebuild.Why
		}
		return text
	}
	if c.Why == "" {
		return s.Name(c.Node) + " was rebuilt"
	}
	return "rebuild of " + s.Name(c.Node) + " failed" + because
}
