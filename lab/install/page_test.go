package install_test

import (
	"os"
	"regexp"
	"strings"
)

// order is a line of a page that is to be typed, and on which hosts.
type order struct{ text, where string }

// What pages write behind a command, or above it.
const (
	onEvery     = "on every host" // also where nothing is said
	onFirst     = "on the first host"
	onOthers    = "on all others"
	once        = "once; copy it to every host"
	withMySQL   = "with MySQL" // on every host
	withMariaDB = "with MariaDB"
)

var (
	fence   = regexp.MustCompile("(?m)^ *```([a-z]*)\n((?s:.*?))\n *```$")
	comment = regexp.MustCompile(`(^|\s+)# ([^:]*)(:.*)?$`)
)

// section gives a part of a page, from its heading to the next one.
func (n *network) section(page, heading string) string {
	n.Helper()
	text, err := os.ReadFile("../../" + page)
	n.must(err)
	_, rest, ok := strings.Cut(string(text), "\n## "+heading+"\n")
	if !ok {
		n.Fatalf("%s has no section %q", page, heading)
	}
	part, _, _ := strings.Cut(rest, "\n## ")
	return part
}

// blocks are those of a language in a text.
func blocks(text, language string) (out []string) {
	for _, m := range fence.FindAllStringSubmatch(text, -1) {
		if m[1] == language {
			out = append(out, m[2])
		}
	}
	return out
}

// orders are the commands of a text, in their order.
func orders(text string) (out []order) {
	for _, block := range blocks(text, "") {
		where := onEvery
		for line := range strings.Lines(block) {
			here := where
			if m := comment.FindStringSubmatch(strings.TrimSpace(line)); m != nil {
				here = m[2]
			}
			line = strings.TrimSpace(comment.ReplaceAllString(strings.TrimSpace(line), ""))
			if line == "" {
				where = here
				continue
			}
			out = append(out, order{line, here})
		}
	}
	return out
}
