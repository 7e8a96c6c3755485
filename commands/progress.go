package commands

import (
	"fmt"
	"io"
)

// progress prints the current activity: one updating line on a terminal, otherwise a line per change.
type progress struct {
	w        io.Writer
	terminal bool
	last     string
}

func newProgress(w io.Writer) *progress { return &progress{w: w, terminal: isTerminal(w)} }

func (p *progress) update(what string) {
	if what == p.last {
		return
	}
	p.last = what
	if p.terminal {
		fmt.Fprintf(p.w, "%s%s", eraseLine, what)
		return
	}
	fmt.Fprintln(p.w, what)
}

// line prints a line that later progress updates do not overwrite.
func (p *progress) line(what string) {
	p.done()
	p.last = ""
	fmt.Fprintln(p.w, what)
}

// done erases the current progress line from the terminal.
func (p *progress) done() {
	if p.terminal && p.last != "" {
		fmt.Fprint(p.w, eraseLine)
	}
}
