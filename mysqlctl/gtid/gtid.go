// Package gtid parses, prints and computes with MySQL GTID sets, tags included.
//
// A GTID names one transaction: the uuid of the server that committed it first,
// an optional tag (MySQL 8.3 and later) and a number. A set is kept as sorted,
// disjoint, non-adjacent intervals per (uuid, tag), so that equal sets have one
// form only and every operation is one linear merge.
//
// A set can also hold MariaDB's domain-server-number GTIDs: see [DomainGTID].
package gtid

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// maxNumber is the greatest transaction number that MySQL allows in a GTID (GNO_END minus 1).
const maxNumber = math.MaxInt64 - 1

// Set is an immutable set of GTIDs. The zero value is the empty set. A Set is cheap to
// copy and safe to share between goroutines, because only UnmarshalText modifies it.
// Compare sets with Equal; == does not compile.
type Set struct {
	// sources is sorted by UUID and then by tag, and is nil for the empty set. Every entry has at least one interval.
	sources []source
}

// origin is the part of a GTID before its number: a lower-case server UUID and an optional tag.
type origin struct{ uuid, tag string }

// source holds the transaction numbers that a set contains for one UUID and tag.
type source struct {
	origin
	intervals []interval // sorted, disjoint, not adjacent, never empty
}

// interval holds the numbers first to last, both included.
type interval struct{ first, last uint64 }

// IsEmpty reports whether s holds no GTID.
func (s Set) IsEmpty() bool { return len(s.sources) == 0 }

// Contains reports whether every GTID of t is in s. It returns true if t is empty, so a
// caller that uses the empty set to mean "unknown" must check for that first.
func (s Set) Contains(t Set) bool {
	i := 0
	for _, want := range t.sources {
		for i < len(s.sources) && compareOrigin(s.sources[i].origin, want.origin) < 0 {
			i++
		}
		if i == len(s.sources) || compareOrigin(s.sources[i].origin, want.origin) != 0 ||
			!containsIntervals(s.sources[i].intervals, want.intervals) {
			return false
		}
	}
	return true
}

// Has reports whether one GTID is in s, without making a set of it. The uuid is in
// lower case; tag is "" for a GTID without one.
func (s Set) Has(uuid, tag string, number uint64) bool {
	i, ok := slices.BinarySearchFunc(s.sources, origin{uuid, tag}, func(src source, want origin) int {
		return compareOrigin(src.origin, want)
	})
	if !ok {
		return false
	}
	_, ok = slices.BinarySearchFunc(s.sources[i].intervals, number, func(iv interval, n uint64) int {
		switch {
		case iv.last < n:
			return -1
		case iv.first > n:
			return 1
		}
		return 0
	})
	return ok
}

// Equal reports whether s and t hold the same GTIDs.
func (s Set) Equal(t Set) bool {
	return slices.EqualFunc(s.sources, t.sources, func(a, b source) bool {
		return a.origin == b.origin && slices.Equal(a.intervals, b.intervals)
	})
}

// Union returns the GTIDs that are in s, in t or in both.
func (s Set) Union(t Set) Set {
	switch { // usually one set contains the other
	case s.Contains(t):
		return s
	case t.Contains(s):
		return t
	}
	return combine(s, t, uniteIntervals)
}

// Minus returns the GTIDs of s that are not in t.
func (s Set) Minus(t Set) Set {
	if s.IsEmpty() || t.IsEmpty() {
		return s
	}
	return combine(s, t, subtractIntervals)
}

// Intersect returns the GTIDs that are in both s and t.
func (s Set) Intersect(t Set) Set { return combine(s, t, intersectIntervals) }

// After returns the GTIDs of s whose numbers exceed the highest that t has for the same UUID and tag. It leaves out
// the UUIDs and tags that t lacks.
func (s Set) After(t Set) Set {
	return combine(s, t, func(a, b []interval) []interval {
		if len(b) == 0 {
			return nil
		}
		return subtractIntervals(a, []interval{{1, b[len(b)-1].last}})
	})
}

// Count returns the number of GTIDs in s, capped at math.MaxUint64. The servers of a domain share one
// sequence, so each of its numbers counts once. To count a difference, use [Set.Beyond].
func (s Set) Count() uint64 {
	var total uint64
	for _, src := range s.sequences() {
		for _, iv := range src.intervals {
			sum, carry := bits.Add64(total, iv.last-iv.first+1, 0)
			if carry != 0 {
				return math.MaxUint64
			}
			total = sum
		}
	}
	return total
}

// UUIDs returns the distinct server UUIDs that occur in s, sorted and in lower
// case. It returns nil for the empty set.
func (s Set) UUIDs() []string {
	var uuids []string
	for _, src := range s.sources {
		if len(uuids) == 0 || uuids[len(uuids)-1] != src.uuid {
			uuids = append(uuids, src.uuid)
		}
	}
	return uuids
}

// Only returns the GTIDs of s issued by the server with this uuid, whatever
// their tag. Case does not matter; an unknown or malformed uuid gives the empty set.
func (s Set) Only(uuid string) Set {
	uuid = strings.ToLower(uuid)
	var only []source
	for _, src := range s.sources {
		if src.uuid == uuid {
			only = append(only, src)
		}
	}
	return Set{only}
}

// String formats the set as MySQL does, but on one line, such as
// "uuid1:1-5:7:tag_a:1-3,uuid2:1". UUIDs and tags are sorted and in lower case,
// and untagged intervals come first. The empty set is "". Domain GTIDs are written as MariaDB
// writes them, such as "0-1-100,0-2-150", and a range of them as "0-2-120..150".
func (s Set) String() string { return string(s.appendText(nil)) }

func (s Set) appendText(b []byte) []byte {
	uuid := ""
	for _, src := range s.sources {
		if src.inDomain() {
			continue
		}
		if src.uuid != uuid {
			if uuid != "" {
				b = append(b, ',')
			}
			uuid = src.uuid
			b = append(b, uuid...)
		}
		if src.tag != "" {
			b = append(b, ':')
			b = append(b, src.tag...)
		}
		for _, iv := range src.intervals {
			b = append(b, ':')
			b = strconv.AppendUint(b, iv.first, 10)
			if iv.last > iv.first {
				b = append(b, '-')
				b = strconv.AppendUint(b, iv.last, 10)
			}
		}
	}
	return s.appendDomainText(b)
}

// Binary encodes the set in the format of Previous_gtids events and COM_BINLOG_DUMP_GTID. A set without
// tags uses the older format, which servers without support for tags can read.
func (s Set) Binary() []byte {
	tagged := slices.ContainsFunc(s.sources, func(src source) bool { return src.tag != "" })
	head := uint64(len(s.sources))
	if tagged {
		head = 1<<56 | head<<8 | 1
	}
	b := binary.LittleEndian.AppendUint64(nil, head)
	for _, src := range s.sources {
		uuid, _ := hex.DecodeString(strings.ReplaceAll(src.uuid, "-", "")) // validated by Parse
		b = append(b, uuid...)
		if tagged {
			b = append(b, byte(len(src.tag)<<1))
			b = append(b, src.tag...)
		}
		b = binary.LittleEndian.AppendUint64(b, uint64(len(src.intervals)))
		for _, iv := range src.intervals {
			b = binary.LittleEndian.AppendUint64(b, iv.first)
			b = binary.LittleEndian.AppendUint64(b, iv.last+1)
		}
	}
	return b
}

// MarshalText returns the same text as String, so that JSON, YAML and TOML show a
// set as a string. It never fails.
func (s Set) MarshalText() ([]byte, error) { return s.appendText([]byte{}), nil }

// UnmarshalText sets s to the result of Parse. On error, s is unchanged.
func (s *Set) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err != nil {
		return err
	}
	*s = parsed
	return nil
}
