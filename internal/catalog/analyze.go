// This file follows the references between definitions.

package catalog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Kind is the kind of a [Definition].
type Kind string

// The kinds of definitions, and what their text is.
const (
	Table     Kind = "TABLE"     // its engine
	Default   Kind = "DEFAULT"   // the default of a column
	Trigger   Kind = "TRIGGER"   // its body, or its CREATE statement
	View      Kind = "VIEW"      // its query
	Procedure Kind = "PROCEDURE" // its parameters in parentheses and its body, or its CREATE statement
	Function  Kind = "FUNCTION"  // as for a procedure, and nothing for a loadable function
	Package   Kind = "PACKAGE"   // its specification or its body
)

// Definition is something that a server has stored.
type Definition struct {
	Kind Kind
	// Schema and Name are those of the table for a trigger or a default.
	Schema, Name  string
	Text, SQLMode string
	// Unreadable is true if Text is not exact, or is not SQL.
	Unreadable bool
}

// unknown describes code that cannot be analyzed. TakesLock closes a client's other sessions, and so needs evidence.
const unknown = Anything &^ TakesLock

// key identifies an object. Names that differ only in case share their traits.
type key struct {
	schema, name string
	routine      bool
}

func keyOf(schema, name string, routine bool) key {
	return key{strings.ToLower(schema), strings.ToLower(name), routine}
}

// access is the reading or the writing of an object.
type access struct {
	key
	write bool
}

// graph holds the traits of each access, and the accesses that lead to it.
type graph struct {
	traits map[access]Traits
	users  map[access][]access
}

func (g graph) add(to access, traits Traits) {
	if traits&^g.traits[to] != 0 {
		g.traits[to] |= traits
		for _, user := range g.users[to] {
			g.add(user, traits)
		}
	}
}

func (g graph) link(user, used access) {
	if _, exists := g.traits[access{key: used.key}]; exists {
		g.users[used] = append(g.users[used], user)
		g.add(user, g.traits[used])
	}
}

func (g graph) addCode(d Definition, c code) {
	self := d.access()
	g.add(self, c.traits)
	for used := range c.uses {
		g.link(self, used)
		if d.Kind == View {
			g.link(access{self.key, true}, access{used.key, true})
		}
	}
}

// access returns the access that runs d.
func (d Definition) access() access {
	routine := d.Kind == Procedure || d.Kind == Function || d.Kind == Package
	return access{keyOf(d.Schema, d.Name, routine), !routine && d.Kind != View}
}

// Analyzer remembers the definitions of its last call, so that it scans only new ones. The zero value is ready for use.
type Analyzer struct{ exact, loose map[Definition]code }

// Analyze returns the objects of a [Catalog], sorted by schema and name. In doubt it gives an object a trait.
func (a *Analyzer) Analyze(definitions []Definition) []Object {
	last := *a
	*a = Analyzer{map[Definition]code{}, map[Definition]code{}}
	g := graph{map[access]Traits{}, map[access][]access{}}
	for _, d := range definitions {
		g.traits[access{key: d.access().key}] = 0
	}
	for _, d := range definitions {
		a.exact[d] = cached(last.exact, d, scan)
		g.addCode(d, a.exact[d])
	}
	for _, d := range definitions {
		if g.traits[d.access()]&unknown == unknown { // its strings may be run, perhaps by a routine that it calls
			a.loose[d] = cached(last.loose, d, scanLoosely)
			g.addCode(d, a.loose[d])
		}
	}
	var objects []Object
	for _, d := range definitions {
		k := d.access().key
		o := Object{Schema: d.Schema, Name: d.Name, Routine: k.routine, OnRead: g.traits[access{k, false}], OnWrite: g.traits[access{k, true}] &^ Writes}
		if o.Routine || o.OnRead|o.OnWrite != 0 {
			objects = append(objects, o)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int {
		return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name), cmp.Compare(strconv.FormatBool(a.Routine), strconv.FormatBool(b.Routine)))
	})
	return slices.Compact(objects)
}

func cached(known map[Definition]code, d Definition, scan func(Definition) code) code {
	if c, ok := known[d]; ok {
		return c
	}
	return scan(d)
}
