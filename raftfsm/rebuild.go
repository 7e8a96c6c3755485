package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/coded"
	"ha/internal/size"
	"ha/mysqlctl/gtid"
)

// CopyReady is the phase of a copy that is verified and waits for the order to be
// put in place (RebuildReport.Phase).
const CopyReady = "ready"

// copySpare is the least room that a copy needs beyond its size, in bytes. A fast one is
// stopped at up to twice the recipient's reserve.
const copySpare = 256 << 20

// DonorChoice is what speaks for and against copying from a member.
type DonorChoice struct {
	Node NodeID
	Fit  bool
	Text string
}

// PlanRebuild makes the request to copy a member's data anew, or says why not. The
// choices are all other members, the best donor first. A request without an engine gets
// the first one that recipient and some donor can both copy with.
func PlanRebuild(s *State, v *View, w RebuildRequest) (RebuildRequest, []DonorChoice, Refusal) {
	if w.Engine != "" {
		return planRebuild(s, v, w)
	}
	w.Engine = EngineClone
	plan, lines, no := planRebuild(s, v, w)
	if no.Code != coded.CodeVersion && no.Code != coded.CodeNoEngine && no.Code != coded.CodeNoCandidate && no.Code != coded.CodeNotCloned {
		return plan, lines, no
	}
	for _, e := range Engines[1:] {
		w.Engine = e
		other, otherLines, why := planRebuild(s, v, w)
		if why.Code == "" {
			return other, otherLines, why
		}
		if no.Code != coded.CodeNoCandidate { // it is CLONE that is to blame
			no.Text += "; " + why.Text
		}
	}
	return plan, lines, no
}

func planRebuild(s *State, v *View, w RebuildRequest) (RebuildRequest, []DonorChoice, Refusal) {
	d := &decider{s: s, v: v}
	if no := d.mayBeRebuilt(w); no.Code != "" {
		return w, nil, no
	}
	m, _ := s.Member(w.Recipient)
	cands := d.donors(m, w)
	var lines []DonorChoice
	for i, c := range cands {
		say := c.m.Name + " is fit: " + c.say
		switch {
		case c.no.Code != "":
			say = "not from " + c.m.Name + ": " + c.no.Text
		case i == 0:
			say = "from " + c.m.Name + ": " + c.say
		}
		lines = append(lines, DonorChoice{c.m.ID, c.no.Code == "", say})
	}
	switch {
	case len(cands) == 0:
		return w, lines, Refusal{Code: coded.CodeNoCandidate, Text: "there is no other member with a mysqld to copy from"}
	case cands[0].no.Code != "" && w.From != "":
		return w, lines, cands[0].no
	case cands[0].no.Code != "":
		return w, lines, worst(cands)
	case len(s.Rebuilds) >= s.Policy.rebuildCap():
		return w, lines, Refusal{Code: coded.CodeDonorBusy, Text: fmt.Sprintf("%s under way, which is all that the policy allows (max_rebuilds)", plural(len(s.Rebuilds)))}
	}
	return w, lines, Refusal{}
}

// worst says why nobody can be copied from: the one reason if it is the same for
// all, else all of them.
func worst(cands []donor) Refusal {
	no := Refusal{Code: cands[0].no.Code}
	var why []string
	for _, c := range cands {
		if c.no.Code != no.Code {
			no.Code = coded.CodeNoCandidate
		}
		why = append(why, c.no.Text)
	}
	no.Text = "there is nobody to copy from: " + strings.Join(why, "; ")
	return no
}

// mayBeRebuilt says why the data of the recipient must not be replaced now.
func (d *decider) mayBeRebuilt(w RebuildRequest) Refusal {
	m, ok := d.s.Member(w.Recipient)
	n, p := d.v.Node(w.Recipient), d.v.Node(d.s.Primary)
	_, requested := d.s.RebuildRequest(w.Recipient)
	_, leased := d.s.Rebuild(w.Recipient)
	_, acker := d.s.Acker(w.Recipient)
	no := func(code, text string) Refusal { return Refusal{Code: code, Text: m.Name + " " + text} }
	switch {
	case !ok:
		return Refusal{Code: coded.CodeNoData, Text: string(w.Recipient) + " is no member"}
	case m.Witness:
		return no(coded.CodeNoData, "is a witness and has no data")
	case m.ID == d.s.Primary:
		return no(coded.CodeIsPrimary, "is the primary")
	case m.Leaving:
		return no(coded.CodeLeaving, "is to be forgotten")
	case m.Maintained():
		return no(coded.CodeMaintenance, "is under maintenance")
	case w.Engine != "" && !slices.Contains(Engines, w.Engine):
		return Refusal{Code: coded.CodeNoEngine, Text: "there is no engine " + string(w.Engine)}
	case requested || leased:
		return no(coded.CodeRebuilding, "is being rebuilt already")
	case d.s.Phase != PhaseSettled:
		return Refusal{Code: coded.CodeNotSettled, Text: "there is no settled primary; its rows are what a copy is measured by"}
	case d.s.Request != nil:
		return Refusal{Code: coded.CodeInProgress, Text: "a " + string(d.s.Request.Kind) + " is under way"}
	case d.s.Intent != nil:
		return Refusal{Code: coded.CodeInProgress, Text: "the ack set is being changed; try again in a second"}
	case !d.fresh(p) || p.Report.Mysqld != MysqldRunning:
		return Refusal{Code: coded.CodeSilent, Text: "the primary " + d.name(d.s.Primary) + " does not answer"}
	case !d.fresh(n):
		return no(coded.CodeSilent, "does not answer: start its agent, which makes the copy")
	case n.Report.Mysqld == MysqldHung:
		return no(coded.CodeSilent, "has a mysqld that hangs, and nobody knows what it acknowledges when it goes on: kill it first")
	case d.gives(m.ID):
		return no(coded.CodeDonorBusy, "is being copied from: wait for the end of that")
	case acker && d.attachedBut(m.ID) < d.s.K:
		return no(coded.CodeNeeded, "is needed: without it commits would wait for acknowledgements that nobody gives")
	}
	if no := unfitPlace(m, n.Report, w.Engine); no.Code != "" {
		return no
	}
	if w.InPlace {
		return d.fitness(m.ID, UseOverwrite)
	}
	return Refusal{}
}

// lossyReign says that the last reign of this server may have acknowledged rows
// that nobody else has.
func (d *decider) lossyReign(uuid string) bool {
	_, lossy := d.lossySince(uuid)
	return lossy
}

// lossEver says that rows of some reign before the present one may be nowhere but on
// members that were away when it was succeeded.
func (d *decider) lossEver() bool {
	return d.s.LossForgotten || slices.ContainsFunc(d.s.History, func(r EpochRecord) bool { return r.Lossy })
}

func (d *decider) donates(id NodeID) bool {
	return slices.ContainsFunc(d.s.Rebuilds, func(r Rebuild) bool { return r.Donor == id })
}

// gives says that the member is being copied from, for a rebuild or for a backup: its
// server makes one copy at a time, of itself or of another.
func (d *decider) gives(id NodeID) bool {
	r := d.v.Node(id).Report
	return d.donates(id) || r != nil && r.Giving
}

// donor is a member that could be copied from, or why not.
type donor struct {
	m    Member
	no   Refusal
	say  string // what speaks for it, and against
	shut bool   // the recipient could not log in now
	lag  time.Duration
}

// donors gives those that the recipient could be copied from, the best first:
// healthy, not the primary, not the one that failed last, in the same zone, least lag.
// From the last but one attempt on the primary comes before that one: there may be no way
// to it from here.
func (d *decider) donors(rec Member, w RebuildRequest) []donor {
	last := rec.RebuildsFailed >= maxRebuilds-1
	var out []donor
	for _, m := range d.s.DataMembers() {
		if m.ID == rec.ID || w.From != "" && m.ID != w.From {
			continue
		}
		c := donor{m: m, no: d.fitness(m.ID, UseDonate)}
		if c.no.Code == "" {
			c.no = d.donorUnsuited(rec, m, w)
		}
		if c.say = "the primary, which has its clients to serve"; m.ID != d.s.Primary && c.no.Code == "" {
			c.lag = d.v.Node(m.ID).Report.Replica.Lag
			c.say = fmt.Sprintf("a healthy replica, %.1f s late", c.lag.Seconds())
		}
		if r := d.v.Node(m.ID).Report; r != nil && slices.Contains(r.Locked, rec.ReplicationUser()) {
			c.shut = true // until it is unlocked, which is under way
			c.say += ", where its account is locked yet"
		}
		if m.Zone != "" && m.Zone == rec.Zone {
			c.say += ", in the same zone"
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b donor) int {
		return cmp.Or(trueFirst(a.no.Code == "", b.no.Code == ""), trueFirst(!a.shut, !b.shut), trueFirst(last && a.m.ID != w.Failed, last && b.m.ID != w.Failed),
			trueFirst(a.m.ID != d.s.Primary, b.m.ID != d.s.Primary), trueFirst(a.m.ID != w.Failed, b.m.ID != w.Failed), trueFirst(a.m.Zone == rec.Zone, b.m.Zone == rec.Zone),
			cmp.Compare(a.lag/time.Second, b.lag/time.Second), strings.Compare(a.m.Name, b.m.Name))
	})
	return out
}

// donorUnsuited says why a donor does not go with this recipient.
func (d *decider) donorUnsuited(rec, m Member, w RebuildRequest) Refusal {
	from, to := d.v.Node(m.ID).Report, d.v.Node(rec.ID).Report
	if to == nil {
		return Refusal{}
	}
	if no := unfitPlace(rec, to, w.Engine); no.Code != "" {
		return no
	}
	if no := lacks(m, from, w.Engine); no.Code != "" {
		return no
	}
	why := notCloneable(from.Version, to.Version)
	if w.Engine.Streams() {
		why = notStreamable(from.Version, to.Version)
	} else if no := leavesBehind(m, from); no.Code != "" {
		no.Text += notClonedCure
		return no
	}
	if why != "" {
		return Refusal{Code: coded.CodeVersion, Text: fmt.Sprintf("%s runs MySQL %s and %s %s: %s", m.Name, from.Version, rec.Name, to.Version, why)}
	}
	room := to.DiskFree
	if w.InPlace {
		room += to.DataSize
	}
	if need := from.DataSize + max(copySpare, 2*to.DiskReserve); from.DataSize > 0 && to.DiskFree > 0 && room < need {
		text := fmt.Sprintf("%s has %s free and a copy of %s takes %s: make room", rec.Name, size.Text(room), m.Name, size.Text(need))
		if !w.InPlace {
			text += ", or have its old data removed first"
		}
		return Refusal{Code: coded.CodeNoSpace, Text: text}
	}
	return Refusal{}
}

// unfitPlace says why a recipient cannot take a copy by an engine.
func unfitPlace(m Member, r *Report, e Engine) Refusal {
	if r.NoCopy != "" {
		return Refusal{Code: coded.CodePlace, Text: "no copy can be put in the place of the data of " + m.Name + ": " + r.NoCopy}
	}
	return lacks(m, r, e)
}

// lacks says why a host cannot copy with an engine.
func lacks(m Member, r *Report, e Engine) Refusal {
	why := "its agent has not said that it can"
	if !e.Streams() {
		e, why = EngineClone, ""
	}
	said := false
	for _, have := range r.Engines {
		if have.Engine == e && (!said || have.No != "") {
			why, said = have.No, true
		}
	}
	if why == "" {
		return Refusal{}
	}
	return Refusal{Code: coded.CodeNoEngine, Text: fmt.Sprintf("%s cannot copy with %s: %s", m.Name, e, why)}
}

// notCloneable says why CLONE does not go from one version to the other. A
// version that is not known goes: CLONE itself looks again.
func notCloneable(from, to string) string {
	switch {
	case from == "" || to == "":
		return ""
	case CompareVersions(from, to) != 0:
		return "CLONE needs the same series"
	case CompareVersions(from, "8.0") < 0 || CompareVersions(from, "8.0") == 0 && min(patch(from), patch(to)) < 17:
		return "CLONE needs 8.0.17"
	case CompareVersions(from, "8.0") == 0 && min(patch(from), patch(to)) < 37 && patch(from) != patch(to):
		return "before 8.0.37 CLONE needs equal versions"
	}
	return ""
}

// notStreamable says why a copy that a tool has made of one version is of no use to
// the other.
func notStreamable(from, to string) string {
	switch {
	case from == "" || to == "":
		return ""
	case CompareVersions(from, to) != 0:
		return "a copy of another series cannot be prepared"
	case patch(to) < patch(from) && notCloneable(from, to) != "":
		return "a server does not open the data of a newer one"
	}
	return ""
}

// patch is the third number of a version.
func patch(v string) int {
	parts := strings.SplitN(v, ".", 3)
	if len(parts) < 3 {
		return 0
	}
	digits := parts[2]
	if i := strings.IndexFunc(digits, func(r rune) bool { return r < '0' || r > '9' }); i >= 0 {
		digits = digits[:i]
	}
	n, _ := strconv.Atoi(digits)
	return n
}

// --- decisions.

// requested goes on with what a person has asked for until there is a lease. It says
// whether the node is to be left alone otherwise.
func (d *decider) requested(n *NodeView, m Member) bool {
	w, ok := d.s.RebuildRequest(m.ID)
	if !ok || !d.fresh(n) {
		return false
	}
	if errant := d.astray(w.From); !errant.IsEmpty() {
		d.endRebuild(m.ID, fmt.Sprintf("%s, which it was to be copied from, has diverged (errant transactions %s)", d.name(w.From), errant))
		return true
	}
	if _, acker := d.s.Acker(m.ID); acker {
		if d.s.K > 0 && !d.replaceable(m.ID) {
			d.endRebuild(m.ID, "it is needed: nobody else could acknowledge commits meanwhile")
			return true
		}
		d.whyAbout(m.ID, "is waiting to be rebuilt and is needed in the ack set yet")
		return false // removeAcker lets it leave as soon as it may
	}
	if w.InPlace && (m.RebuildsFailed == 0 || n.Report.Mysqld == MysqldRunning) { // else they are gone already
		if no := d.fitness(m.ID, UseOverwrite); no.Code == coded.CodeErrant {
			d.endRebuild(m.ID, no.Text)
			return true
		} else if no.Code != "" {
			d.whyAbout(m.ID, "is waiting to be rebuilt: %s", no.Text)
			return false
		}
	}
	if rest, why := d.pause(m); rest > 0 {
		d.whyAbout(m.ID, "is waiting to be rebuilt: %s", why)
		return w.InPlace // it has no data to start on
	}
	cands := d.donors(m, w)
	switch {
	case len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		d.whyAbout(m.ID, "is waiting to be rebuilt; it waits for the end of another rebuild")
	case d.gives(m.ID):
		d.whyAbout(m.ID, "is waiting to be rebuilt and is being copied from")
	case len(cands) == 0 || cands[0].no.Code != "":
		d.whyAbout(m.ID, "is waiting to be rebuilt: nobody can be copied from")
		if len(cands) > 0 {
			d.whyAbout(m.ID, "is waiting to be rebuilt: %s", worst(cands).Text)
		}
	case !d.harmless(m.ID): // nobody asks who acknowledges while its data are replaced
		d.whyAbout(m.ID, "is waiting to be rebuilt and may acknowledge")
		d.keep(Order{To: m.ID, Op: OpExclude})
		return true
	default:
		why := "asked for"
		if w.By != "" {
			why += " by " + w.By
		}
		d.commit(Command{Kind: CmdRebuild, Rebuild: &Rebuild{Recipient: m.ID, Donor: cands[0].m.ID, Why: why, Request: w.Index, Copying: w.Copying}})
		return true
	}
	return false
}

// replaceable says that another member could acknowledge in the place of one, some day.
func (d *decider) replaceable(id NodeID) bool {
	return slices.ContainsFunc(d.s.DataMembers(), func(m Member) bool {
		return m.ID != id && m.ID != d.s.Primary && !m.aside()
	})
}

// astray gives the proven errant transactions of a donor that a person has named.
// Nobody is copied from it before it was copied anew itself.
func (d *decider) astray(donor NodeID) gtid.Set {
	n := d.v.Node(donor)
	if _, leased := d.s.Rebuild(donor); leased || donor == "" || donor == d.s.Primary || !d.fresh(n) || n.Report.Mysqld != MysqldRunning {
		return gtid.Set{}
	}
	return d.provenErrant(d.v.Node(d.s.Primary), n)
}

// unasked is what a rebuild that nobody asked for would be asked for as.
func (d *decider) unasked(m Member) RebuildRequest {
	w := RebuildRequest{Recipient: m.ID}
	if m.RebuildsFailed > 0 {
		w.Failed = d.lastCopy(m.ID).Donor
	}
	return w
}

// unaskedDonors are those for a rebuild that nobody asked for, and how it is made: by CLONE,
// or by the first tool that somebody can copy with where CLONE cannot.
func (d *decider) unaskedDonors(m Member) ([]donor, Copying) {
	w := d.unasked(m)
	byClone := d.donors(m, w)
	if len(byClone) == 0 || byClone[0].no.Code == "" {
		return byClone, Copying{}
	}
	for _, w.Engine = range Engines[1:] {
		if cands := d.donors(m, w); cands[0].no.Code == "" {
			return cands, w.Copying
		}
	}
	return byClone, Copying{}
}

// rebuild carries out a lease until the recipient says how it ended.
func (d *decider) rebuild(lease Rebuild, n *NodeView, m Member) {
	if !d.fresh(n) {
		if n.Age > rebuildSilence {
			d.endRebuild(lease.Recipient, "its agent is silent")
		}
		return
	}
	d.whyAbout(m.ID, "is being rebuilt from %s", d.name(lease.Donor))
	if b := d.s.Break; b != nil && lease.Index < b.Index && n.Report.Rebuild.underWay() && n.Report.Rebuild.Phase == CopyRunning {
		d.endRebuild(lease.Recipient, "the copy would be incomplete: "+b.Text)
		return
	}
	if rb := n.Report.Rebuild; rb != nil && rb.Index == lease.Index {
		lost := d.donorLost(lease)
		switch {
		case rb.Err != "":
			d.failedRebuild(lease.Recipient, rb.Err, rb.Code)
		case rb.Done:
			d.endRebuild(lease.Recipient, "")
		case rb.Phase == CopyReady: // by order only: a copy whose lease has ended is put in place of nothing
			gap, _ := d.gapOf(m.ID)
			d.keep(Order{To: m.ID, Op: OpSwap, Lease: lease.Index, KeepOld: d.s.Policy.RebuildKeepOld || gap.Kind == GapAhead})
			d.failedOrder(lease, n, OpSwap)
		case rb.Phase == CopyRunning && lost != "":
			d.endRebuild(lease.Recipient, lost)
		default:
			d.whyAbout(m.ID, "is being rebuilt from %s: %s", d.name(lease.Donor), rb.Phase)
			d.failedOrder(lease, n, OpSwap)
		}
		return
	}
	donor, _ := d.s.Member(lease.Donor)
	floor := d.s.Floor
	if last := n.last(OpRebuild); last != nil && last.Order.Lease == lease.Index {
		floor = last.Order.Keep // that of a later epoch may be beyond the copy
	}
	d.keep(Order{To: m.ID, Op: OpRebuild, Lease: lease.Index, Copying: lease.Copying, Keep: floor, Unlogged: d.unlogged() || d.s.Outdated(m.ID), Source: &Source{Node: donor.ID, Host: donor.MySQLHost,
		Port: donor.MySQLPort, UUID: donor.ServerUUID, User: m.ReplicationUser(), Password: m.ReplicationPassword}})
	d.failedOrder(lease, n, OpRebuild)
}

// CopyRunning is the phase in which data come from the donor.
const CopyRunning = "copy"

func (d *decider) endRebuild(recipient NodeID, why string) { d.failedRebuild(recipient, why, "") }

// failedRebuild notes beside the error the code of a reason that passes.
func (d *decider) failedRebuild(recipient NodeID, why, code string) {
	if !d.s.At(levelCodes) {
		code = ""
	}
	d.commit(Command{Kind: CmdRebuildEnd, Node: recipient, Why: why, Code: code})
}

// failedOrder ends a lease that the recipient's agent will not carry out.
func (d *decider) failedOrder(lease Rebuild, n *NodeView, op Op) {
	o := n.last(op)
	if o != nil && o.Order.Lease == lease.Index && o.Order.Token.Epoch == d.s.Epoch && o.Answer != nil && o.Answer.Code == coded.CodeFailed {
		d.endRebuild(lease.Recipient, o.Answer.Err)
	}
}

// donorLost says that no more will come from the donor: its mysqld has ended, or
// nothing is heard of its host. One that was started again knows nothing of the copy.
func (d *decider) donorLost(lease Rebuild) string {
	n := d.v.Node(lease.Donor)
	switch {
	case d.fresh(n) && n.Report.Mysqld == MysqldDown:
		return "mysqld of " + d.name(lease.Donor) + ", which it was copied from, is gone"
	case n.Age > donorSilence:
		return d.name(lease.Donor) + ", which it was copied from, is silent"
	}
	return ""
}

// endStray ends a copy that goes on under a lease that has ended. It says whether
// the node is to be left alone until that is done.
func (d *decider) endStray(n *NodeView, m Member) bool {
	if !d.fresh(n) || !n.Report.Rebuild.underWay() {
		return false
	}
	d.why("the rebuild of %s is being ended", m.Name)
	d.keep(Order{To: m.ID, Op: OpEndRebuild, Lease: n.Report.Rebuild.Index})
	return true
}
