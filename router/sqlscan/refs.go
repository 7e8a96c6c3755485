// This file finds the tables, views and routines that a statement may use. It may find too many, but never too few.

package sqlscan

import (
	"slices"

	"ha/internal/sqllex"
)

// Use is the way in which a statement uses an object.
type Use byte

// The uses.
const (
	Reading Use = iota
	Writing
	Calling
)

// Ref is a hash of an object's name and its use.
type Ref uint64

// NewRef returns the same value for all spellings of a name.
func NewRef(use Use, schema, name string) Ref { return newRef(use, hash(schema), hash(name)) }

const prime = 1099511628211 // of FNV

func newRef(use Use, schema, name uint64) Ref { return Ref((schema*prime^name)<<2 | uint64(use)) }

// hash ignores case. All names whose bytes depend on the character set or on the quotes get the same hash.
func hash[T string | []byte](name T) uint64 {
	h := uint64(prime)
	for i := range len(name) {
		c := name[i]
		if c >= 0x80 || c == '`' || c == '"' {
			return 0
		}
		h = (h ^ uint64(c|0x20)) * prime
	}
	return h
}

// name is a name with one or more parts, as far as it has been read.
type name struct {
	before, last sqllex.Token
	// qualifiers are the parts before the last one, from right to left.
	qualifiers [2][]byte
	parts      int
	table      bool // it is in the place of a table
}

func (n *name) extend(part sqllex.Token) {
	n.qualifiers = [2][]byte{n.last.Text, n.qualifiers[0]}
	n.last = part
	n.parts = n.parts + 1
}

func (s *scanner) use(use Use, schema uint64, name []byte) {
	const recent = 16 // a bulk insert repeats a few functions for each row
	if s.Refs == nil {
		s.Refs = make([]Ref, 0, 4)
	}
	if ref := newRef(use, schema, hash(name)); !slices.Contains(s.Refs[max(0, len(s.Refs)-recent):], ref) {
		s.Refs = append(s.Refs, ref)
	}
}

func (s *scanner) useTable(n *name) {
	use := Reading
	if s.writing {
		use = Writing
	}
	if n.parts > 1 {
		s.use(use, hash(n.qualifiers[0]), n.last.Text)
	} else {
		s.use(use, hash(s.mode.Schema), n.last.Text)
	}
}

func (s *scanner) useRoutine(n *name) {
	switch n.parts {
	case 1:
		s.use(Calling, hash(s.mode.Schema), n.last.Text)
		s.use(Calling, hash(""), n.last.Text) // a loadable function
	case 2:
		s.use(Calling, hash(n.qualifiers[0]), n.last.Text)
		s.use(Calling, hash(s.mode.Schema), n.qualifiers[0]) // a package
	default:
		s.use(Calling, hash(n.qualifiers[1]), n.qualifiers[0])
	}
}

// tablePlace follows where a statement can name a table.
type tablePlace struct {
	expected bool // the next token can be one
	// outside has a bit for each open parenthesis, the innermost being the lowest. It is set outside a list of tables.
	outside uint64
	depth   int
}

func (p *tablePlace) word(upper []byte) {
	switch string(upper) {
	case "FROM", "UPDATE", "JOIN", "STRAIGHT_JOIN", "USING":
		p.expected, p.outside = true, p.outside&^1
	case "INSERT", "REPLACE", "INTO", "TABLE", "IGNORE", "LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "OJ":
		p.expected = true
	case "SELECT", "WHERE", "SET", "VALUES":
		p.outside |= 1
	}
}

func (p *tablePlace) symbol(c byte) {
	switch c {
	case '(':
		p.depth++
		p.outside <<= 1
		if !p.expected {
			p.outside |= 1
		}
	case ')':
		p.depth--
		p.expected, p.outside = false, p.outside>>1
	case ',':
		p.expected = p.outside&1 == 0
	case '.': // MariaDB accepts .name
	default:
		p.expected = false
	}
}
