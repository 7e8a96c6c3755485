// Package notify sends a notification when an issue appears or is resolved, and when the primary changes. Each
// notification is sent once, even if the coordinator changes. It goes to a command, a webhook or a chat service.
//
// Start at service.go. watch.go decides what is worth a notification, and delivery.go when to send or retry it. The
// issues come from health/status.
package notify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"ha/api"
)

// Event is the kind of occurrence that a notification reports.
type Event string

// The kinds of notification.
const (
	Appeared   Event = "appeared"   // a new issue has appeared in `ha status`
	Gone       Event = "gone"       // the issue is resolved
	Failover   Event = "failover"   // the primary failed and was replaced
	Switchover Event = "switchover" // an operator requested another primary
	Test       Event = "test"
)

// Message is the body of a webhook request and the input of a command. Fields may be added, but never removed or changed.
type Message struct {
	// ID stays the same when a message is resent.
	ID       string       `json:"id"`
	Event    Event        `json:"event"`
	Code     string       `json:"code,omitempty"`
	Severity api.Severity `json:"severity"`
	Node     string       `json:"node,omitempty"` // the affected node
	Text     string       `json:"text"`           // one-line summary for display in a chat
	What     string       `json:"what"`           // what is wrong, as in `ha status`
	Next     string       `json:"next,omitempty"` // what to do
	Since    time.Time    `json:"since"`
	Until    *time.Time   `json:"until,omitempty"` // when the issue was resolved
	Primary  string       `json:"primary"`         // the current primary, or "" if there is none
	// Former (the previous primary) and Outage are set only for a failover or switchover.
	Former  string `json:"former_primary,omitempty"`
	Outage  int64  `json:"outage_ms,omitempty"` // duration of the write outage
	Cluster string `json:"cluster"`             // the cluster's ID
	Name    string `json:"cluster_name,omitempty"`
	By      string `json:"by"` // the sending agent
	// Health and Outlook are taken from `ha status` at the time the message is sent.
	Health  api.Health `json:"health,omitempty"`
	Outlook string     `json:"outlook,omitempty"` // what would happen if the primary's host failed
}

// Maximum lengths of a message's texts, in bytes. A webhook may reject long messages.
const (
	maxWhat = 400
	maxNext = 300
)

// oneLine removes line breaks and control characters from s, and truncates it to the given number of bytes.
func oneLine(s string, most int) string {
	s = strings.Join(strings.Fields(strings.ToValidUTF8(s, "?")), " ")
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, s)
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most-len("…")], "") + "…"
}

// sentence returns the one-line summary of the message.
func (m *Message) sentence() string {
	var b strings.Builder
	if m.Name != "" {
		fmt.Fprintf(&b, "[%s] ", m.Name)
	}
	switch m.Event {
	case Appeared:
		fmt.Fprintf(&b, "%s: ", m.Severity)
	case Gone:
		fmt.Fprintf(&b, "resolved after %s: ", durationText(m.Until.Sub(m.Since)))
	default:
		fmt.Fprintf(&b, "%s: ", m.Event)
	}
	b.WriteString(m.What)
	if m.Code != "" {
		fmt.Fprintf(&b, " (%s)", m.Code)
	}
	if m.Next != "" {
		fmt.Fprintf(&b, ". Next: %s", m.Next)
	}
	return b.String()
}

func durationText(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	if d < 10*time.Second {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	if d = d.Round(time.Second); d >= time.Hour {
		d = d.Round(time.Minute)
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return d.String()
}

// env returns the message as environment variables.
func (m *Message) env() []string {
	until := ""
	if m.Until != nil {
		until = m.Until.Format(time.RFC3339)
	}
	return []string{
		"HA_ID=" + m.ID, "HA_EVENT=" + string(m.Event), "HA_CODE=" + m.Code, "HA_SEVERITY=" + string(m.Severity),
		"HA_NODE=" + m.Node, "HA_TEXT=" + m.Text, "HA_WHAT=" + m.What, "HA_NEXT=" + m.Next, "HA_SINCE=" + m.Since.Format(time.RFC3339),
		"HA_PRIMARY=" + m.Primary, "HA_FORMER_PRIMARY=" + m.Former, "HA_OUTAGE_MS=" + strconv.FormatInt(m.Outage, 10),
		"HA_CLUSTER=" + m.Cluster,
		"HA_CLUSTER_NAME=" + m.Name, "HA_BY=" + m.By, "HA_HEALTH=" + string(m.Health), "HA_OUTLOOK=" + m.Outlook, "HA_UNTIL=" + until,
	}
}

// rank returns a number that is higher for a more severe issue, and 0 for an empty severity.
func rank(s api.Severity) int {
	return 1 + slices.Index([]api.Severity{api.Info, api.Warning, api.Critical}, s)
}
