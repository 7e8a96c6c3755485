// This file stores, prints and parses MariaDB's domain-server-number GTIDs.

package gtid

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file adds MariaDB's GTIDs, which are written domain-server-number.
//
// All servers draw their numbers from one sequence per domain, and gtid_binlog_state lists only the last
// number of each server. A Set stores such an entry as the numbers 1 to last, under a UUID made from the
// server_id and a tag made from the domain. The set then also holds numbers that other servers have used.
// They name no transaction, so Contains, Union and Minus compare two states correctly. To count or to show
// a difference, use Beyond, which leaves those numbers out.

// serverIDPrefix is "mariadb" in hexadecimal. MySQL never generates a UUID of this form.
const serverIDPrefix = "6d617269-6164-6200-0000-"

// ServerIDUUID returns the UUID that represents a server_id in a set of domain GTIDs.
func ServerIDUUID(serverID uint32) string { return fmt.Sprintf("%s%012d", serverIDPrefix, serverID) }

// ServerIDOf is the inverse of ServerIDUUID. ok is false for any other UUID.
func ServerIDOf(uuid string) (serverID uint32, ok bool) {
	digits, ok := strings.CutPrefix(uuid, serverIDPrefix)
	if !ok || len(uuid) != uuidLength {
		return 0, false
	}
	id, err := strconv.ParseUint(digits, 10, 32)
	return uint32(id), err == nil
}

// DomainGTID is one GTID in MariaDB's form.
type DomainGTID struct {
	Domain, ServerID uint32
	Number           uint64
}

func (g DomainGTID) String() string { return fmt.Sprintf("%d-%d-%d", g.Domain, g.ServerID, g.Number) }

// Parts returns the arguments with which [Set.Has] checks for g.
func (g DomainGTID) Parts() (uuid, tag string, number uint64) {
	return ServerIDUUID(g.ServerID), "d" + strconv.FormatUint(uint64(g.Domain), 10), g.Number
}

// Through returns the set that g represents in a state: g and all earlier transactions of its server.
func (g DomainGTID) Through() Set { return g.from(1) }

// Alone returns the set that holds only g.
func (g DomainGTID) Alone() Set { return g.from(g.Number) }

func (g DomainGTID) from(first uint64) Set {
	if g.Number == 0 {
		return Set{}
	}
	uuid, tag, last := g.Parts()
	return Set{[]source{{origin{uuid, tag}, []interval{{first, min(last, maxNumber)}}}}}
}

// domainGTID returns the last GTID of src. ok is false if src holds MySQL's GTIDs.
func (src source) domainGTID() (g DomainGTID, ok bool) {
	id, ok := ServerIDOf(src.uuid)
	digits, tagged := strings.CutPrefix(src.tag, "d")
	if !ok || !tagged {
		return g, false
	}
	domain, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || digits != strconv.FormatUint(domain, 10) {
		return g, false
	}
	return DomainGTID{uint32(domain), id, src.intervals[len(src.intervals)-1].last}, true
}

// State returns the last GTID of each server in each domain, in the order of gtid_binlog_state: by domain,
// and with the domain's latest GTID last. It returns nil if s has no domain GTIDs.
func (s Set) State() []DomainGTID {
	var state []DomainGTID
	for _, src := range s.sources {
		if g, ok := src.domainGTID(); ok {
			state = append(state, g)
		}
	}
	slices.SortFunc(state, func(a, b DomainGTID) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Number, b.Number), cmp.Compare(a.ServerID, b.ServerID))
	})
	return state
}

// Latest returns the latest GTID of each domain, as in gtid_binlog_pos.
func (s Set) Latest() []DomainGTID {
	var latest []DomainGTID
	state := s.State()
	for i, g := range state {
		if i == len(state)-1 || state[i+1].Domain != g.Domain {
			latest = append(latest, g)
		}
	}
	return latest
}

// Pending returns the entries of the state s that executed lacks, each with the earlier numbers of its server.
func (s Set) Pending(executed Set) (pending Set) {
	for _, g := range s.State() {
		if !executed.Has(g.Parts()) {
			pending = pending.Union(g.Through())
		}
	}
	return pending
}

// UpTo returns the domain GTIDs of the state s that a replica at position has passed. A position, such as
// gtid_slave_pos, names only the last transaction of each domain.
func (s Set) UpTo(position []DomainGTID) (passed Set) {
	for _, g := range s.State() {
		for _, at := range position {
			if at.Domain == g.Domain {
				passed = passed.Union(DomainGTID{g.Domain, g.ServerID, min(g.Number, at.Number)}.Through())
			}
		}
	}
	return passed
}

// Ahead returns what a log with the transactions s can still send to a replica that has t. It equals Minus for MySQL's
// GTIDs. For domain GTIDs it is like Pending, but omits what precedes the last shared transaction: a replica can forget
// those GTIDs, and never asks for them again.
func (s Set) Ahead(t Set) Set {
	if !slices.ContainsFunc(s.sources, source.inDomain) {
		return s.Minus(t)
	}
	return s.Pending(t.Union(s.UpTo(s.Intersect(t).Latest())))
}

// List formats GTIDs as the value of a variable such as gtid_slave_pos.
func List(gtids []DomainGTID) string {
	texts := make([]string, len(gtids))
	for i, g := range gtids {
		texts[i] = g.String()
	}
	return strings.Join(texts, ",")
}

// Beyond returns the transactions of s that t lacks, for counting or for display. It equals Minus for
// MySQL's GTIDs. For domain GTIDs it leaves out the numbers up to the last transaction that s and t share. It is
// empty only if Minus is empty. Unlike with Minus, the union of t and the result need not contain s.
func (s Set) Beyond(t Set) Set {
	rest := s.Minus(t)
	if !slices.ContainsFunc(rest.sources, source.inDomain) {
		return rest
	}
	shared := make(map[uint32]uint64)
	for _, g := range s.Intersect(t).Latest() {
		shared[g.Domain] = g.Number
	}
	trimmed := slices.Clone(rest.sources)
	for i, src := range trimmed {
		if g, ok := src.domainGTID(); ok {
			trimmed[i].intervals = intersectIntervals(src.intervals, []interval{{min(shared[g.Domain]+1, g.Number), g.Number}})
		}
	}
	return Set{trimmed}
}

func (src source) inDomain() bool {
	_, ok := src.domainGTID()
	return ok
}

// sequences returns the numbers of s, with one entry for each sequence from which numbers are drawn.
func (s Set) sequences() []source {
	if !slices.ContainsFunc(s.sources, source.inDomain) {
		return s.sources
	}
	var all []source
	domains := make(map[string]int)
	for _, src := range s.sources {
		i, seen := domains[src.tag]
		switch {
		case !src.inDomain():
			all = append(all, src)
		case seen:
			all[i].intervals = uniteIntervals(all[i].intervals, src.intervals)
		default:
			domains[src.tag] = len(all)
			all = append(all, src)
		}
	}
	return all
}

// appendDomainText appends the domain GTIDs of s in the order of State. An interval that begins at 1 is
// written as in gtid_binlog_state, and any other as domain-server-first..last.
func (s Set) appendDomainText(b []byte) []byte {
	for _, g := range s.State() {
		uuid, tag, _ := g.Parts()
		i := slices.IndexFunc(s.sources, func(src source) bool { return src.origin == origin{uuid, tag} })
		for _, iv := range s.sources[i].intervals {
			if len(b) > 0 {
				b = append(b, ',')
			}
			b = fmt.Appendf(b, "%d-%d-", g.Domain, g.ServerID)
			if iv.first > 1 {
				b = fmt.Appendf(b, "%d..", iv.first)
			}
			b = strconv.AppendUint(b, iv.last, 10)
		}
	}
	return b
}

var domainGroup = regexp.MustCompile(`^(\d+)-(\d+)-(?:(\d+)\.\.)?(\d+)$`)

// parseDomainGroup adds a match of domainGroup to found.
func parseDomainGroup(m []string, found map[origin][]interval) error {
	domain, err := strconv.ParseUint(m[1], 10, 32)
	server, serverErr := strconv.ParseUint(m[2], 10, 32)
	if err != nil || serverErr != nil {
		return fmt.Errorf("%s: the domain and the server_id must be less than 2^32", quote(m[0]))
	}
	iv, err := parseInterval(cmp.Or(m[3], "1") + "-" + m[4])
	if err != nil {
		return fmt.Errorf("%s: %w", quote(m[0]), err)
	}
	uuid, tag, _ := DomainGTID{Domain: uint32(domain), ServerID: uint32(server)}.Parts()
	found[origin{uuid, tag}] = append(found[origin{uuid, tag}], iv)
	return nil
}
