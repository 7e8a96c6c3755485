package commands

import (
	"fmt"
	"io"
	"strings"
	"time"

	pretty "github.com/jedib0t/go-pretty/v6/progress"
	"github.com/jedib0t/go-pretty/v6/table"

	"ha/api"
	"ha/internal/size"
)

// copyView shows a rebuild's progress: as a bar on a terminal, otherwise as lines.
type copyView interface {
	show(st api.RebuildStatus)
	setMessage(what string)
	end()
}

func newCopyView(w io.Writer) copyView {
	if isTerminal(w) {
		return newCopyBar(w)
	}
	return &copyLines{prog: newProgress(w)}
}

// copyLines shows a rebuild's progress when there is no terminal: one line when a phase begins,
// and further lines at intervals while data is copied.
type copyLines struct {
	prog  *progress
	phase string
	at    time.Time
}

const copyLineEvery = 5 * time.Second

func (l *copyLines) setMessage(what string) { l.prog.update(what) }
func (l *copyLines) end()                   { l.prog.done() }

func (l *copyLines) show(st api.RebuildStatus) {
	if st.Phase == l.phase && (st.Phase != api.PhaseCopying || time.Since(l.at) < copyLineEvery) {
		return
	}
	l.phase, l.at = st.Phase, time.Now()
	l.prog.update(st.Name + ": " + copyText(st))
}

// copyBar is a progress bar with bytes, rate and remaining time.
type copyBar struct {
	w       pretty.Writer
	tracker *pretty.Tracker
	done    chan struct{}
}

func newCopyBar(w io.Writer) *copyBar {
	b := &copyBar{w: pretty.NewWriter(), done: make(chan struct{})}
	b.w.SetOutputWriter(raw(w))
	b.w.SetUpdateFrequency(rebuildEvery)
	b.w.SetTrackerLength(30)
	b.w.SetMessageLength(44)
	b.w.SetAutoStop(false)
	style := pretty.StyleBlocks
	style.Visibility.ETA = true
	style.Visibility.Speed = true
	style.Visibility.Time = true
	style.Options.Separator = " "
	style.Options.ETAPrecision = time.Second
	b.w.SetStyle(style)
	b.tracker = &pretty.Tracker{Message: "rebuild", Units: pretty.UnitsBytes}
	b.w.AppendTracker(b.tracker)
	go func() {
		defer close(b.done)
		b.w.Render()
	}()
	return b
}

func (b *copyBar) setMessage(what string) { b.tracker.UpdateMessage(clean(what)) }

func (b *copyBar) show(st api.RebuildStatus) {
	if st.Total > 0 {
		b.tracker.UpdateTotal(st.Total)
		b.tracker.SetValue(min(st.Bytes, st.Total-1)) // stay below Total, because the progress bar stops updating when it is full
	}
	b.setMessage(fmt.Sprintf("%s: %s", st.Name, copyPhase(st)))
}

func (b *copyBar) end() {
	b.tracker.MarkAsDone()
	b.w.Stop()
	<-b.done
}

// copyPhase describes the current phase of a rebuild.
func copyPhase(st api.RebuildStatus) string {
	from := ""
	if st.Donor != "" {
		from = " from " + st.Donor
	}
	switch st.Phase {
	case api.PhaseWaiting:
		return "waiting: " + st.Doing
	case api.PhasePreparing:
		return "preparing the copy" + from
	case api.PhaseCopying:
		return "copying" + from
	case api.PhaseVerifying, api.PhaseReady:
		return "verifying the copy"
	case api.PhaseSwapping:
		return "replacing the old data with the copy"
	case api.PhaseStarting:
		return "starting mysqld on the copied data"
	case api.PhaseFollowing:
		return "the copy is in place; " + st.Doing
	}
	return st.Phase
}

func copyText(st api.RebuildStatus) string {
	text := copyPhase(st)
	if st.Phase == api.PhaseCopying && st.Total > 0 {
		text += fmt.Sprintf(": %s of %s (%d %%)", size.Text(st.Bytes), size.Text(st.Total), min(100, st.Bytes*100/st.Total))
		if st.Rate > 0 {
			text += fmt.Sprintf(", %s/s", size.Text(st.Rate))
		}
		if st.ETA >= 0 {
			text += ", " + (time.Duration(st.ETA) * time.Millisecond).Round(time.Second).String() + " to go"
		}
	}
	if st.Last != "" {
		text += " (previous attempt: " + st.Last + ")"
	}
	return text
}

func copyEnded(st api.RebuildStatus) string {
	switch {
	case st.OK:
		return fmt.Sprintf("%s was rebuilt from %s (%.1f s)", st.Name, st.Donor, float64(st.TookMS)/1000)
	case st.Canceled:
		return strings.TrimSpace("canceled " + st.Err)
	}
	return "failed: " + st.Err
}

func renderRebuilds(all api.Rebuilds) string {
	if len(all.Rebuilds) == 0 {
		return "no rebuild is running, and no earlier rebuild is recorded\n"
	}
	var rows []table.Row
	for _, st := range all.Rebuilds {
		text := copyText(st)
		if st.Done {
			text = copyEnded(st)
		}
		rows = append(rows, table.Row{st.Name, dash(st.Donor), st.Phase, dash(st.By), text})
	}
	return plainTable(table.Row{"node", "from", "phase", "asked by", ""}, rows) + "\n"
}

// renderRebuildPlan lists the steps of a dry run, and explains the choice of the donor.
func renderRebuildPlan(b api.RebuildBegun) string {
	text := fmt.Sprintf("rebuild of %s from %s would take these steps:\n%sHow the donor was chosen:\n", b.Name, b.Donor, numbered(b.Plan))
	for _, line := range b.Choice {
		text += "  - " + line + "\n"
	}
	return text + "Nothing was changed.\n"
}
