package install_test

import (
	"regexp"
	"strings"

	"ha/lab/hosts/hoststest"
	"ha/lab/manual"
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

var comment = regexp.MustCompile(`(^|\s+)# ([^:]*)(:.*)?$`)

func (n *network) section(page, title string) manual.Text {
	n.Helper()
	text, err := manual.Read(page, title)
	hoststest.Must(n.T, err)
	return text
}

// orders are the commands of a text, in their order.
func orders(text manual.Text) (out []order) {
	for _, block := range text.Code("") {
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
