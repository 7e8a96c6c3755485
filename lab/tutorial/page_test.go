package main

import (
	"regexp"
	"strings"
	"testing"

	"ha/lab/hosts/hoststest"
	"ha/lab/manual"
)

// section is a part of the page, with what it has the reader do and see, in order.
type section struct {
	title string
	steps []step
}

// step is a block of commands and the hosts that it is for, or words that `ha status` is to say.
type step struct {
	hosts    []string
	commands string
	says     []string
}

var (
	names = regexp.MustCompile(`db\d`)
	says  = regexp.MustCompile("says ((?:`[^`]+`(?:,? and |, )?)+)")
	words = regexp.MustCompile("`([^`]+)`")
)

// read gives the sections of the page that are numbered, and its blocks of TOML.
func read(t *testing.T) (sections []section, toml []string) {
	t.Helper()
	for _, s := range page(t, "tutorial.md", "").Sections() {
		if s.Title[0] >= '0' && s.Title[0] <= '9' {
			sections, toml = append(sections, section{s.Title, stepsOf(t, s.Text)}), append(toml, s.Code("toml")...)
		}
	}
	return sections, toml
}

func page(t *testing.T, name, title string) manual.Text {
	t.Helper()
	text, err := manual.Read("docs/start/"+name, title)
	hoststest.Must(t, err)
	return text
}

// stepsOf returns what a text has the reader do and see.
func stepsOf(t *testing.T, text manual.Text) (steps []step) {
	t.Helper()
	blocks, rest := text.Blocks()
	for _, b := range blocks {
		steps = append(steps, expectations(b.Prose)...)
		if b.Language != "toml" {
			steps = append(steps, step{hosts: hostsOf(t, b.Intro()), commands: b.Code})
		}
	}
	return append(steps, expectations(rest)...)
}

// expectations returns a step for each output of `ha status` that prose quotes.
func expectations(prose string) (steps []step) {
	for _, m := range says.FindAllStringSubmatch(strings.ReplaceAll(prose, "\n", " "), -1) {
		var all []string
		for _, w := range words.FindAllStringSubmatch(m[1], -1) {
			all = append(all, w[1])
		}
		steps = append(steps, step{says: all})
	}
	return steps
}

// hostsOf are those that a sentence begins with: "On db2 and db3:".
func hostsOf(t *testing.T, sentence string) []string {
	t.Helper()
	on, _, _ := strings.Cut(sentence, ", then")
	found := names.FindAllString(on, -1)
	if !strings.HasPrefix(sentence, "On db") || !strings.HasSuffix(sentence, ":") || len(found) == 0 {
		t.Fatalf("on which host? %q", sentence)
	}
	return found
}

// The page promises a number of commands, which is less than 15.
func TestCommandsAreFew(t *testing.T) {
	sections, toml := read(t)
	n := 0
	for _, s := range sections {
		for _, step := range s.steps {
			n += strings.Count(step.commands, "\n")
		}
	}
	if promise := regexp.MustCompile(`takes (\w+) commands`).FindStringSubmatch(string(page(t, "tutorial.md", ""))); promise == nil || promise[1] != "13" || n != 13 {
		t.Errorf("%d commands, and the page says %q", n, promise)
	}
	if len(toml) != 2 || len(sections) != 7 {
		t.Errorf("%d sections, %d files", len(sections), len(toml))
	}
}
