package xenon

import (
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// step is one command or pipeline of a shell command line.
type step struct {
	join  string   // the operator before it: && || ; & or a newline
	text  string   // as written
	words []string // the command's words, without quotes and with known shell variables expanded
	kind  kind
	addr  netip.Addr // the IP address that the command adds to an interface
	dev   string
	// nested is true if the command is inside an if, a loop or a similar construct, from which
	// it cannot safely be removed.
	nested bool
}

// kind classifies a shell command by its effect, such as adding an IP address.
type kind int

const (
	otherWork     kind = iota // the command does other work, which a hook must take over
	addsAddress               // adds an address to an interface
	altersAddress             // removes or announces an address
	assigns                   // sets a shell variable
	nothing                   // the command has no lasting effect, like echo or sleep
)

// shellLine collects the steps of a command line.
type shellLine struct {
	source string
	vars   map[string]string
	steps  []step
}

// steps splits a command line into its commands. A line that bash cannot parse is a single step.
func steps(line string) []step {
	file, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil {
		return []step{{text: line, kind: otherWork, nested: true}}
	}
	l, join := shellLine{source: line, vars: map[string]string{}}, ""
	for _, stmt := range file.Stmts {
		l.add(stmt, join, false)
		join = "\n"
		switch {
		case stmt.Background && len(l.steps) > 0:
			join = "&"
			l.steps[len(l.steps)-1].text += " &"
		case stmt.Semicolon.IsValid():
			join = ";"
		}
	}
	return l.steps
}

// add splits a shell statement into its commands and appends them to l.steps.
func (l *shellLine) add(stmt *syntax.Stmt, join string, nested bool) {
	if list, ok := stmt.Cmd.(*syntax.BinaryCmd); ok && (list.Op == syntax.AndStmt || list.Op == syntax.OrStmt) {
		l.add(list.X, join, nested)
		l.add(list.Y, list.Op.String(), nested)
		return
	}
	end := stmt.End()
	if stmt.Semicolon.IsValid() {
		end = stmt.Semicolon
	}
	s := step{join: join, text: strings.TrimSpace(l.source[stmt.Pos().Offset():end.Offset()]), nested: nested || stmt.Negated}
	opaque := false // the command may do more than its first program suggests
	var bodies []syntax.Node
	syntax.Walk(stmt, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.ForClause, *syntax.CaseClause, *syntax.FuncDecl:
			opaque, bodies = true, append(bodies, n)
			return false
		case *syntax.IfClause, *syntax.WhileClause, *syntax.Block, *syntax.Subshell:
			bodies = append(bodies, n)
			return false
		case *syntax.TestClause, *syntax.ArithmCmd, *syntax.LetClause, *syntax.BinaryCmd: // BinaryCmd is a pipeline here
			opaque = true
		case *syntax.Redirect:
			s.nested = s.nested || n.Hdoc != nil
		case *syntax.Assign:
			if n.Name != nil && n.Value != nil {
				s.words = append(s.words, n.Name.Value+"="+l.expand(n.Value.Parts))
				opaque = opaque || substitutes(n)
			}
			return false
		case *syntax.Word:
			s.words = append(s.words, strings.Fields(l.expand(n.Parts))...)
			return false
		}
		return true
	})
	s.nested = s.nested || len(bodies) > 0 || substitutes(stmt)
	s.kind = s.classify()
	if opaque && !s.managesAddress() {
		s.kind = otherWork
	}
	for _, w := range s.words {
		if name, value, ok := strings.Cut(w, "="); ok && s.kind == assigns {
			l.vars[name] = value
		}
	}
	l.steps = append(l.steps, s)
	for _, body := range bodies {
		syntax.Walk(body, func(node syntax.Node) bool {
			inner, ok := node.(*syntax.Stmt)
			if ok {
				l.add(inner, ";", true)
			}
			return !ok
		})
	}
}

// expand removes the quotes from a shell word and expands the variables assigned earlier in the command line.
func (l *shellLine) expand(parts []syntax.WordPart) (word string) {
	for _, part := range parts {
		text := l.source[part.Pos().Offset():part.End().Offset()]
		switch p := part.(type) {
		case *syntax.Lit:
			text = p.Value
		case *syntax.SglQuoted:
			text = p.Value
		case *syntax.DblQuoted:
			text = l.expand(p.Parts)
		case *syntax.ParamExp:
			if value, ok := l.vars[strings.Trim(text, "${}")]; ok {
				text = value
			}
		}
		word += text
	}
	return word
}

// substitutes reports whether node contains a command or process substitution.
func substitutes(node syntax.Node) (found bool) {
	syntax.Walk(node, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.CmdSubst, *syntax.ProcSubst:
			found = true
		}
		return !found
	})
	return found
}

var (
	setsVariable = regexp.MustCompile(`^\w+=`)
	// prefix matches the words that may precede a program's name, and their options.
	prefix = regexp.MustCompile(`^(sudo|exec|env|nohup|command|time|timeout|-.*|\d+s?|\w+=.*)$`)
	idle   = []string{"true", ":", "sleep", "exit", "echo", "nop", "date"}
)

// classify returns the effect of a command.
func (s *step) classify() kind {
	words := s.words
	for len(words) > 0 && prefix.MatchString(words[0]) {
		words = words[1:]
	}
	if len(words) == 0 {
		if slices.ContainsFunc(s.words, setsVariable.MatchString) {
			return assigns
		}
		return nothing
	}
	switch program := filepath.Base(words[0]); {
	case program == "ip":
		return s.ip(words[1:])
	case program == "ifconfig":
		return s.ifconfig(words[1:])
	case slices.Contains([]string{"arping", "arpsend", "send_arp", "ndsend"}, program):
		return altersAddress
	case slices.Contains(idle, program) && !strings.Contains(s.text, ">"):
		return nothing
	}
	return otherWork
}

// ip returns the effect of an `ip` command with these arguments, which may be abbreviated, as in "ip a a".
func (s *step) ip(args []string) kind {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		args = args[1:]
	}
	if len(args) < 3 || !strings.HasPrefix("address", args[0]) {
		return otherWork
	}
	is := func(verbs ...string) bool {
		return slices.ContainsFunc(verbs, func(v string) bool { return strings.HasPrefix(v, args[1]) })
	}
	s.addr = firstAddress(args[2:])
	if i := slices.Index(args, "dev"); i > 0 && i+1 < len(args) {
		s.dev = args[i+1]
	}
	switch {
	case is("add", "replace", "change", "append") && s.addr.IsValid():
		return addsAddress
	case is("delete", "flush"):
		return altersAddress
	}
	return otherWork
}

func (s *step) ifconfig(args []string) kind {
	if len(args) < 2 {
		return otherWork
	}
	s.dev, _, _ = strings.Cut(args[0], ":") // eth0:1
	s.addr = firstAddress(args[1:])
	switch {
	case slices.Contains(args, "down") || slices.Contains(args, "del"):
		return altersAddress
	case s.addr.IsValid() && !s.addr.IsUnspecified():
		return addsAddress
	}
	return otherWork
}

// firstAddress returns the first word that is an IP address, with or without a prefix length.
func firstAddress(words []string) netip.Addr {
	for _, w := range words {
		w, _, _ = strings.Cut(w, "/")
		if a, err := netip.ParseAddr(w); err == nil {
			return a
		}
	}
	return netip.Addr{}
}
