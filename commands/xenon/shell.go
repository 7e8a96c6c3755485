package xenon

import (
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// step is one command of a line for a shell.
type step struct {
	join  string   // what stands before it: && || ; &
	text  string   // as it was written
	words []string // with the variables that the line sets
	kind  kind
	addr  netip.Addr // that it puts on an interface
	dev   string
	// part of an if, a loop or the like: the line cannot be taken apart.
	part bool
}

// kind is what a command does, as far as that matters here.
type kind int

const (
	works   kind = iota // something of its own
	puts                // an address on an interface
	manages             // takes an address off, or announces one
	assigns             // a variable of the line
	nothing             // worth a hook
)

// steps takes a line apart.
func steps(line string) []step {
	vars := map[string]string{}
	var out []step
	for _, s := range split(line) {
		for _, w := range strings.Fields(expand(s.text, vars)) {
			if w = strings.Trim(w, "\"'(){}`"); w != "" {
				s.words = append(s.words, w)
			}
		}
		s.part = grouped(s.text)
		for len(s.words) > 0 && slices.Contains(keywords, s.words[0]) {
			s.words, s.part = s.words[1:], true
		}
		s.kind = s.judge()
		if s.kind == assigns {
			for _, w := range s.words {
				if name, value, ok := strings.Cut(w, "="); ok {
					vars[name] = value
				}
			}
		}
		out = append(out, s)
	}
	return out
}

// split cuts a line where a command ends, but not within quotation marks.
func split(line string) (out []step) {
	var quote byte
	join, from := "", 0
	end := func(at int, next string) {
		if text := strings.TrimSpace(line[from:at]); text != "" {
			if next == "&" { // it stays in the background
				text += " &"
			}
			out = append(out, step{join: join, text: text})
			join = next
		}
		from = at + len(next)
	}
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && quote != '\'':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case strings.HasPrefix(line[i:], "&&") || strings.HasPrefix(line[i:], "||"):
			end(i, line[i:i+2])
			i++
		case c == ';' || c == '\n':
			end(i, line[i:i+1])
		case c == '&' && (i == 0 || line[i-1] != '>') && !strings.HasPrefix(line[i+1:], ">"): // not 2>&1
			end(i, "&")
		}
	}
	end(len(line), "")
	return out
}

var variable = regexp.MustCompile(`\$(\w+|\{\w+\})`)

func expand(text string, vars map[string]string) string {
	return variable.ReplaceAllStringFunc(text, func(v string) string {
		if value, ok := vars[strings.Trim(v, "${}")]; ok {
			return value
		}
		return v
	})
}

var (
	setsVariable = regexp.MustCompile(`^\w+=`)
	literally    = regexp.MustCompile(`'[^']*'`)
	inQuotes     = regexp.MustCompile(`"[^"]*"`)
	// before are words that may stand before a program's name, besides their options.
	before   = regexp.MustCompile(`^(sudo|exec|env|nohup|command|time|timeout|export|-.*|\d+s?|\w+=.*)$`)
	keywords = []string{"if", "then", "elif", "else", "fi", "for", "while", "until", "do", "done", "case", "esac", "function", "!"}
	idle     = []string{"true", ":", "sleep", "exit", "echo", "nop", "date"}
)

// grouped says that a command has brackets that mean something, or a text of several lines.
func grouped(text string) bool {
	text = variable.ReplaceAllString(literally.ReplaceAllString(text, ""), "")
	return strings.Contains(text, "$(") || strings.ContainsAny(text, "`") || strings.ContainsAny(inQuotes.ReplaceAllString(text, ""), "(){}") || strings.Contains(text, "<<")
}

// judge says what a command does.
func (s *step) judge() kind {
	words := s.words
	for len(words) > 0 && before.MatchString(words[0]) {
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
		return manages
	case slices.Contains(idle, program) && !strings.Contains(s.text, ">"):
		return nothing
	}
	return works
}

// ip takes its words as short as that program does: ip a a.
func (s *step) ip(args []string) kind {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		args = args[1:]
	}
	if len(args) < 3 || !strings.HasPrefix("address", args[0]) {
		return works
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
		return puts
	case is("delete", "flush"):
		return manages
	}
	return works
}

func (s *step) ifconfig(args []string) kind {
	if len(args) < 2 {
		return works
	}
	s.dev, _, _ = strings.Cut(args[0], ":") // eth0:1
	s.addr = firstAddress(args[1:])
	switch {
	case slices.Contains(args, "down") || slices.Contains(args, "del"):
		return manages
	case s.addr.IsValid() && !s.addr.IsUnspecified():
		return puts
	}
	return works
}

// firstAddress is the first word that is one, with or without the length of its network.
func firstAddress(words []string) netip.Addr {
	for _, w := range words {
		w, _, _ = strings.Cut(w, "/")
		if a, err := netip.ParseAddr(w); err == nil {
			return a
		}
	}
	return netip.Addr{}
}
