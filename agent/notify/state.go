package notify

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
)

// Book records reported issues and queued messages. The agents of a cluster share one Book, so that a
// new coordinator continues where the previous one stopped.
type Book struct {
	Born int64  `json:"born,omitempty"` // creation time in Unix milliseconds; identifies the book
	Last uint64 `json:"last,omitempty"` // number of the last message
	// Event is the index of the last cluster event processed.
	Event uint64 `json:"event,omitempty"`
	By    string `json:"by,omitempty"` // ID of the agent responsible for sending
	// Busy is the rate limiter's state: when all messages would be sent at the steady rate, in Unix milliseconds.
	Busy    int64               `json:"busy,omitempty"`
	Told    []Told              `json:"told,omitempty"`
	Waiting []QueuedMessage     `json:"waiting,omitempty"`
	Ways    map[string]Progress `json:"ways,omitempty"`
}

// Told is a reported issue that is still open or was resolved within the last hour.
type Told struct {
	Code     string       `json:"code"`
	Node     string       `json:"node,omitempty"`
	Severity api.Severity `json:"severity,omitempty"` // highest severity reported; empty once resolved
	Since    int64        `json:"since"`              // when the issue appeared or was resolved, in Unix milliseconds
	Times    int          `json:"times"`              // occurrences less than an hour apart
	What     string       `json:"what,omitempty"`
}

// QueuedMessage is a queued message.
type QueuedMessage struct {
	Number uint64 `json:"number"`
	Made   int64  `json:"made"` // Unix milliseconds
	Message
}

// Progress is the delivery position of one channel.
type Progress struct {
	Done uint64 `json:"done"` // the last message delivered or dropped
	// Taken is the message that agent By is sending.
	Taken uint64 `json:"taken,omitempty"`
	By    string `json:"by,omitempty"`
}

const (
	// maxWaiting limits the queue, so that a failing channel cannot fill the cluster state. The oldest are dropped.
	maxWaiting = 32
	maxTold    = 64
	maxText    = 60 << 10 // of the book
	// rest is how long an issue must be absent before it counts as new.
	rest = time.Hour
	// A burst of messages may go out at once, and then one each pace.
	burst = 20
	pace  = 30 * time.Second
)

// ReadBook parses the output of String. Invalid text yields an empty Book: duplicates are better than silence.
func ReadBook(text string) Book {
	var b Book
	if text != "" && json.Unmarshal([]byte(text), &b) != nil {
		return Book{}
	}
	return b
}

func (b *Book) String() string {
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

// told gives the entry of an issue.
func (b *Book) told(k key) (Told, bool) {
	i := slices.IndexFunc(b.Told, func(t Told) bool { return t.Code == k.code && t.Node == k.node })
	if i < 0 {
		return Told{Code: k.code, Node: k.node}, false
	}
	return b.Told[i], true
}

func (b *Book) put(t Told) {
	i := slices.IndexFunc(b.Told, func(o Told) bool { return t.Code == o.Code && t.Node == o.Node })
	if i < 0 {
		b.Told = append(b.Told, t)
		return
	}
	b.Told[i] = t
}

// forget removes issues that were resolved more than an hour ago.
func (b *Book) forget(now time.Time) {
	b.Told = slices.DeleteFunc(b.Told, func(t Told) bool {
		return t.Severity == "" && now.Sub(time.UnixMilli(t.Since)) > rest
	})
}

// room reports whether the rate limit allows another message.
func (b *Book) room(now time.Time) bool {
	return b.busy(now).Sub(now) <= (burst-1)*pace
}

func (b *Book) busy(now time.Time) time.Time {
	return time.UnixMilli(min(b.Busy, now.Add(burst*pace).UnixMilli())) // or a clock was set back
}

// add puts a message at the end.
func (b *Book) add(now time.Time, m Message) {
	b.Last++
	b.Busy = max(b.busy(now).UnixMilli(), now.UnixMilli()) + pace.Milliseconds()
	m.What, m.Next = oneLine(m.What, maxWhat), oneLine(m.Next, maxNext)
	b.Waiting = append(b.Waiting, QueuedMessage{b.Last, now.UnixMilli(), m})
	if n := len(b.Waiting) - maxWaiting; n > 0 {
		b.Waiting = slices.Clone(b.Waiting[n:])
	}
}

// open registers the configured channels. A new channel starts with the next message.
func (b *Book) open(now time.Time, ways []string) {
	if b.Born == 0 {
		b.Born = now.UnixMilli()
	}
	next := map[string]Progress{}
	for _, w := range ways {
		p, known := b.Ways[w]
		if !known {
			p.Done = b.Last
		}
		next[w] = p
	}
	b.Ways = next
	b.tidy()
}

// tidy removes messages that every channel has finished with.
func (b *Book) tidy() {
	b.Waiting = slices.DeleteFunc(b.Waiting, func(l QueuedMessage) bool {
		for _, p := range b.Ways {
			if p.Done < l.Number {
				return false
			}
		}
		return true
	})
}

// next returns the first message still to be sent through a channel.
func (b *Book) next(way string) (QueuedMessage, bool) {
	p, known := b.Ways[way]
	for _, l := range b.Waiting {
		if known && l.Number > p.Done {
			return l, true
		}
	}
	return QueuedMessage{}, false
}

// take claims a message for an agent. It fails if the channel's progress no longer equals was.
func (b *Book) take(way string, number uint64, by string, was Progress) bool {
	if p, known := b.Ways[way]; !known || p != was {
		return false
	}
	b.Ways[way] = Progress{Done: was.Done, Taken: number, By: by}
	return true
}

// pass marks all messages up to number as done for a channel.
func (b *Book) pass(way string, number uint64) {
	if p, known := b.Ways[way]; known && p.Done < number {
		b.Ways[way] = Progress{Done: number}
		b.tidy()
	}
}

// id returns the unique ID of a message.
func (b *Book) id(number uint64) string {
	return strconv.FormatInt(b.Born, 36) + "-" + strconv.FormatUint(number, 10)
}
