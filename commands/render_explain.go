package commands

import (
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"ha/health/status"
	"ha/health/status/explain"
	"ha/raftfsm"
)

// renderExplanation describes a change of primary, and what would happen if the primary failed now.
func renderExplanation(s explain.Explanation) string {
	var b strings.Builder
	if s.Change != nil {
		b.WriteString(renderChange(s.Change))
	}
	if s.Now != nil {
		if s.Change != nil {
			b.WriteString("\n")
		}
		b.WriteString(renderForecast(s.Now))
	}
	return raftfsm.Reworded(b.String())
}

func renderChange(c *explain.Change) string {
	var b strings.Builder
	printf := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	printf("%s", changeHeadline(c))
	switch {
	case c.Before == "":
	case c.Asked:
		printf("why: requested by an operator (%s)", c.Why)
	case c.SeenBy != "":
		printf("why: %s (seen by %s)", c.Why, c.SeenBy)
	case c.Why != "":
		printf("why: %s", c.Why)
	}
	if closing := closingOf(c); closing != "" {
		printf("%s", closing)
	}
	if c.Chosen != "" && !c.Asked {
		printf("why %s: %s", c.Primary, c.Chosen)
	}
	if c.Loss {
		printf("ACKNOWLEDGED ROWS MAY HAVE BEEN LOST: the failover from epoch %d was forced although %s was not known to have them all", c.Epoch-1, c.Primary)
	}
	if c.Seen != nil && len(c.Seen.Nodes) > 0 {
		var rows []table.Row
		for _, n := range c.Seen.Nodes {
			rows = append(rows, table.Row{n.Name, sealedNodeText(n, c)})
		}
		printf("\n%s", plainTable(table.Row{"node", "what it had"}, rows))
	}
	if len(c.Events) > 0 {
		var rows []table.Row
		for _, e := range c.Events {
			for _, s := range e.Steps {
				rows = append(rows, table.Row{"", fmt.Sprintf("after %s: %s", formatOutage(s.After), s.What)})
			}
			rows = append(rows, table.Row{eventTime(e.At), eventText(e.Text, e.Outage)})
		}
		printf("\n%s", plainTable(table.Row{"time", "what"}, rows))
	}
	return b.String()
}

func changeHeadline(c *explain.Change) string {
	switch {
	case c.Primary == "":
		return fmt.Sprintf("the primary of epoch %d is being replaced, and no node has been promoted yet", c.Epoch-1)
	case c.Pending:
		return fmt.Sprintf("%s was promoted for epoch %d and does not accept writes yet", c.Primary, c.Epoch)
	case c.Settled == 0 && len(c.Events) > 0:
		return fmt.Sprintf("%s was promoted for epoch %d and never accepted writes", c.Primary, c.Epoch)
	}
	text := fmt.Sprintf("%s took over from %s", c.Primary, c.Before)
	switch c.Before {
	case "":
		text = c.Primary + " became the primary"
	case c.Primary:
		text = c.Primary + " became the primary again"
	}
	if c.Settled != 0 {
		text += " at " + eventTime(c.Settled)
	}
	text += fmt.Sprintf(", epoch %d", c.Epoch)
	if c.OutageMS != 0 {
		text += "; writes waited " + formatOutage(c.OutageMS)
	}
	return text
}

// closingOf describes which nodes had to report their transactions before a replica could be promoted safely.
func closingOf(c *explain.Change) string {
	switch {
	case c.Before == "" || len(c.Events) == 0 || c.Asked:
		return ""
	case c.Need == 0:
		return fmt.Sprintf("a safe promotion needed an answer from the old primary %s, because its commits did not wait for any replica", c.Before)
	}
	text := fmt.Sprintf("a safe promotion needed an answer from the old primary %s, or from %d of its acknowledging replicas (%s)",
		c.Before, c.Need, strings.Join(c.Ackers, ", "))
	if c.Seen != nil {
		text += "; " + c.Seen.Coordinator + " asked them"
	}
	return text
}

func sealedNodeText(n explain.SealedNode, c *explain.Change) string {
	if !n.Answered {
		return "unknown" + status.Colon(n.Error)
	}
	text, promoted := "every transaction", n.Name == c.Primary
	switch {
	case n.Lacked > 0 && promoted: // Lacked counts transactions that the new primary had when it was promoted
		text = status.Plural(int(n.Lacked), "transaction was", "transactions were") + " missing, which it fetched before it was promoted"
	case n.Lacked > 0:
		text = status.Plural(int(n.Lacked), "transaction is", "transactions are") + " missing"
	case c.Loss && promoted:
		text = "the rows that were kept; acknowledged rows may be missing"
	case c.Loss:
		text = "the rows that were kept"
	}
	if n.ToApply > 0 {
		text += fmt.Sprintf("; %d still to apply", n.ToApply)
	}
	if n.Down {
		text += "; its mysqld is down"
	}
	if n.Error != "" {
		text += "; it cannot apply: " + n.Error
	}
	if n.Barred != "" {
		text += "; " + n.Barred
	}
	return text
}

func renderForecast(a *explain.Forecast) string {
	var b strings.Builder
	printf := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	if a.Primary == "" {
		if a.Elsewhere {
			printf("the external source accepts the writes; no node takes over from it without `ha cutover`")
		} else {
			printf("no node accepts writes now%s", status.Colon(a.Doing))
		}
		for _, i := range a.Issues {
			printf("%s %s", i.Code, i.Text)
			if i.Next != "" {
				printf("    next: %s", i.Next)
			}
		}
	} else {
		printf("if mysqld of %s died now: %s", a.Primary, outlook(a.Mysqld, a.Primary, inTime))
		printf("if its host died: %s", outlook(a.Host, a.Primary, atLatest))
		if a.HangWait > 0 {
			printf("if its mysqld hung: no node would take over in the next %s (cool_down)", span(max(1, a.HangWait)))
		}
		b.WriteString(zoneLines(a.Zones))
	}
	if len(a.Nodes) == 0 {
		return b.String()
	}
	var rows []table.Row
	for _, n := range a.Nodes {
		could := "no: " + n.Not
		if n.After != nil {
			could = "yes, " + inTime(*n.After)
		}
		rows = append(rows, table.Row{n.Name, could})
	}
	printf("\n%s", plainTable(table.Row{"node", "could take over"}, rows))
	return b.String()
}

func outlook(o explain.Outlook, primary string, soon func(seconds float64) string) string {
	text := strings.Join(o.Next, " or ") + " would take over " + soon(o.After)
	switch {
	case o.Not != "":
		text = "no node would take over: " + o.Not
		if len(o.LastResort) > 0 {
			text = strings.Join(o.LastResort, " or ") + " would take over as a last resort: " + o.Not
		}
		if o.Do != "" {
			text += "\n    next: " + o.Do
		}
	case o.Restart && len(o.Next) == 0:
		text = "mysqld would be started again"
	case o.Restart:
		text = fmt.Sprintf("%s would take over %s if it has every transaction; otherwise mysqld of %s would be restarted",
			strings.Join(o.Next, " or "), soon(o.After), primary)
	case len(o.Next) > 1:
		text += ", whichever has received the most transactions"
	}
	return text
}

// atLatest formats a delay as an upper limit, such as "within 3.0 s".
func atLatest(seconds float64) string { return timePhrase("within", seconds) }

// inTime formats an expected delay, such as "after 3.0 s".
func inTime(seconds float64) string { return timePhrase("after", seconds) }

func timePhrase(preposition string, seconds float64) string {
	switch {
	case seconds < 1:
		return "at once"
	case seconds < 10:
		return fmt.Sprintf("%s %.1f s", preposition, seconds)
	}
	return preposition + " " + span(seconds)
}
