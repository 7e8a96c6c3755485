package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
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
	fence = regexp.MustCompile("(?m)^```([a-z]*)\n((?s:.*?))^```$")
	names = regexp.MustCompile(`db\d`)
	says  = regexp.MustCompile("says ((?:`[^`]+`(?:,? and |, )?)+)")
	words = regexp.MustCompile("`([^`]+)`")
)

// read gives the sections of the page that are numbered, and its blocks of TOML.
func read(t *testing.T) (sections []section, toml []string) {
	t.Helper()
	for _, part := range strings.Split(page(t, "start/tutorial.md"), "\n## ")[1:] {
		title, rest, _ := strings.Cut(part, "\n")
		if title[0] < '0' || title[0] > '9' {
			continue
		}
		steps, files := stepsOf(t, rest)
		sections, toml = append(sections, section{title, steps}), append(toml, files...)
	}
	return sections, toml
}

func page(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// stepsOf gives what a text has the reader do and see, and its blocks of TOML.
func stepsOf(t *testing.T, rest string) (steps []step, toml []string) {
	t.Helper()
	for rest != "" {
		prose, block := rest, ""
		at := fence.FindStringSubmatchIndex(rest)
		if at != nil {
			prose, block = rest[:at[0]], rest[at[4]:at[5]]
		}
		for _, m := range says.FindAllStringSubmatch(strings.ReplaceAll(prose, "\n", " "), -1) {
			var all []string
			for _, w := range words.FindAllStringSubmatch(m[1], -1) {
				all = append(all, w[1])
			}
			steps = append(steps, step{says: all})
		}
		if at == nil {
			break
		}
		if rest[at[2]:at[3]] == "toml" {
			toml = append(toml, block)
		} else {
			lines := strings.Split(strings.TrimSpace(prose), "\n\n")
			steps = append(steps, step{hosts: hostsOf(t, lines[len(lines)-1]), commands: block})
		}
		rest = rest[at[1]:]
	}
	return steps, toml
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
	if promise := regexp.MustCompile(`takes (\w+) commands`).FindStringSubmatch(page(t, "start/tutorial.md")); promise == nil || promise[1] != "13" || n != 13 {
		t.Errorf("%d commands, and the page says %q", n, promise)
	}
	if len(toml) != 2 || len(sections) != 7 {
		t.Errorf("%d sections, %d files", len(sections), len(toml))
	}
}
