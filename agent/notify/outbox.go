package notify

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// Outbox records reported issues and queued messages. The agents of a cluster share one Outbox, so that a
// new coordinator continues where the previous one stopped.
type Outbox struct {
	Created int64  `json:"born,omitempty"` // creation time in Unix milliseconds; identifies the Outbox
	Last    uint64 `json:"last,omitempty"` // number of the last message
	// Event is the index of the last cluster event processed.
	Event uint64 `json:"event,omitempty"`
	By    string `json:"by,omitempty"` // ID of the agent responsible for sending
	// Busy is when the rate limit will again allow a full burst of messages, in Unix milliseconds.
	Busy     int64               `json:"busy,omitempty"`
	Reported []Reported          `json:"told,omitempty"`
	Waiting  []QueuedMessage     `json:"waiting,omitempty"`
	Channels map[string]Progress `json:"ways,omitempty"`
}

// Reported is an issue for which a notification was queued. It is kept for an hour after the issue is resolved.
type Reported struct {
	Code     string       `json:"code"`
	Node     string       `json:"node,omitempty"`
	Severity api.Severity `json:"severity,omitempty"` // highest severity reported; empty once resolved
	Since    int64        `json:"since"`              // when the issue appeared or was resolved, in Unix milliseconds
	Times    int          `json:"times"`              // how often the issue has occurred, with less than an hour between occurrences
	What     string       `json:"what,omitempty"`
}

// QueuedMessage is a message with its position in the queue.
type QueuedMessage struct {
	Number uint64 `json:"number"`
	Queued int64  `json:"made"` // Unix milliseconds
	Message
}

// Progress records which messages one channel has delivered, and which one it is sending.
type Progress struct {
	Done uint64 `json:"done"` // the last message delivered or dropped
	// Taken is the number of the message that is being sent, and By is the ID of the agent that is sending it.
	Taken uint64 `json:"taken,omitempty"`
	By    string `json:"by,omitempty"`
}

const (
	// maxWaiting limits the queue, so that a failing channel cannot fill the cluster state. The oldest are dropped.
	maxWaiting  = 32
	maxReported = 64
	maxText     = 60 << 10 // size of the encoded Outbox
	// quietPeriod is how long a resolved issue is remembered. If it returns later, it counts as a new issue.
	quietPeriod = time.Hour
	// The rate limit allows 20 messages at once (burst), and after that one message every 30 seconds (pace).
	burst = 20
	pace  = 30 * time.Second
)

// ParseOutbox parses the output of String. Invalid text yields an empty Outbox, because repeating
// notifications is better than sending none.
func ParseOutbox(text string) Outbox {
	var b Outbox
	if text != "" && json.Unmarshal([]byte(text), &b) != nil {
		return Outbox{}
	}
	return b
}

func (b *Outbox) String() string {
	for {
		var text strings.Builder
		enc := json.NewEncoder(&text)
		enc.SetEscapeHTML(false)
		if enc.Encode(b) != nil { // cannot happen: all fields are encodable
			return ""
		}
		if text.Len() <= maxText || len(b.Waiting) == 0 {
			return strings.TrimSpace(text.String())
		}
		b.Waiting = b.Waiting[1:]
	}
}

// reported returns the record of an issue, and whether it exists.
func (b *Outbox) reported(k key) (Reported, bool) {
	i := slices.IndexFunc(b.Reported, func(r Reported) bool { return r.Code == k.code && r.Node == k.node })
	if i < 0 {
		return Reported{Code: k.code, Node: k.node}, false
	}
	return b.Reported[i], true
}

func (b *Outbox) put(r Reported) {
	i := slices.IndexFunc(b.Reported, func(o Reported) bool { return r.Code == o.Code && r.Node == o.Node })
	if i < 0 {
		b.Reported = append(b.Reported, r)
		return
	}
	b.Reported[i] = r
}

// forget removes issues that were resolved more than an hour ago.
func (b *Outbox) forget(now time.Time) {
	b.Reported = slices.DeleteFunc(b.Reported, func(r Reported) bool {
		return r.Severity == "" && now.Sub(time.UnixMilli(r.Since)) > quietPeriod
	})
}

// allows reports whether the rate limit allows another message.
func (b *Outbox) allows(now time.Time) bool {
	return b.busy(now).Sub(now) <= (burst-1)*pace
}

func (b *Outbox) busy(now time.Time) time.Time {
	return time.UnixMilli(min(b.Busy, now.Add(burst*pace).UnixMilli())) // cap the stored time, in case a clock was set back
}

// add appends a message to the queue.
func (b *Outbox) add(now time.Time, m Message) {
	b.Last++
	b.Busy = max(b.busy(now).UnixMilli(), now.UnixMilli()) + pace.Milliseconds()
	m.What, m.Next = oneLine(raftfsm.Reworded(m.What), maxWhat), oneLine(raftfsm.Reworded(m.Next), maxNext)
	b.Waiting = append(b.Waiting, QueuedMessage{b.Last, now.UnixMilli(), m})
	if n := len(b.Waiting) - maxWaiting; n > 0 {
		b.Waiting = slices.Clone(b.Waiting[n:])
	}
}

// open registers the configured channels. A newly added channel gets only the messages that are queued later.
func (b *Outbox) open(now time.Time, channels []string) {
	if b.Created == 0 {
		b.Created = now.UnixMilli()
	}
	next := map[string]Progress{}
	for _, ch := range channels {
		p, known := b.Channels[ch]
		if !known {
			p.Done = b.Last
		}
		next[ch] = p
	}
	b.Channels = next
	b.dropFinished()
}

// dropFinished removes messages that every channel has finished with.
func (b *Outbox) dropFinished() {
	b.Waiting = slices.DeleteFunc(b.Waiting, func(msg QueuedMessage) bool {
		for _, p := range b.Channels {
			if p.Done < msg.Number {
				return false
			}
		}
		return true
	})
}

// next returns the first message still to be sent through a channel.
func (b *Outbox) next(channel string) (QueuedMessage, bool) {
	p, known := b.Channels[channel]
	for _, msg := range b.Waiting {
		if known && msg.Number > p.Done {
			return msg, true
		}
	}
	return QueuedMessage{}, false
}

// claim reserves a message for the agent that will send it. It fails if the channel's progress has changed
// since the caller read it.
func (b *Outbox) claim(channel string, number uint64, by string, was Progress) bool {
	if p, known := b.Channels[channel]; !known || p != was {
		return false
	}
	b.Channels[channel] = Progress{Done: was.Done, Taken: number, By: by}
	return true
}

// finish marks all messages up to number as done for a channel.
func (b *Outbox) finish(channel string, number uint64) {
	if p, known := b.Channels[channel]; known && p.Done < number {
		b.Channels[channel] = Progress{Done: number}
		b.dropFinished()
	}
}

// id returns the unique ID of a message.
func (b *Outbox) id(number uint64) string {
	return strconv.FormatInt(b.Created, 36) + "-" + strconv.FormatUint(number, 10)
}
