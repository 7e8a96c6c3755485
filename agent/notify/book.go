package notify

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
)

// Book is what people were told of, and what they are still to be told. The agents of a cluster
// share one, so that another one goes on where the last one ended.
type Book struct {
	Born int64  `json:"born,omitempty"` // Unix milliseconds: what has another birth is another book
	Last uint64 `json:"last,omitempty"` // number of the last message
	// Event is the index of the last event of the cluster that was looked at.
	Event uint64 `json:"event,omitempty"`
	By    string `json:"by,omitempty"` // id of the agent whose turn it is
	// Busy is until when it would take to tell all messages at an even pace, in Unix milliseconds.
	Busy    int64               `json:"busy,omitempty"`
	Told    []Told              `json:"told,omitempty"`
	Waiting []Letter            `json:"waiting,omitempty"`
	Ways    map[string]Progress `json:"ways,omitempty"`
}

// Told is an issue that people know of, or did within the last hour.
type Told struct {
	Code     string       `json:"code"`
	Node     string       `json:"node,omitempty"`
	Severity api.Severity `json:"severity,omitempty"` // the worst that was told; empty: it is over
	Since    int64        `json:"since"`              // Unix milliseconds; once it is over: since then
	Times    int          `json:"times"`              // that it has appeared, without an hour of rest
	What     string       `json:"what,omitempty"`
}

// Letter is a message on its way.
type Letter struct {
	Number uint64 `json:"number"`
	Made   int64  `json:"made"` // Unix milliseconds
	Message
}

// Progress is how far the messages went one way.
type Progress struct {
	Done uint64 `json:"done"` // the last one that arrived, or was given up
	// Taken is the one that By is at.
	Taken uint64 `json:"taken,omitempty"`
	By    string `json:"by,omitempty"`
}

const (
	// maxWaiting messages are kept, the oldest are given up: a way that is closed for an hour
	// must not fill the cluster's state.
	maxWaiting = 32
	maxTold    = 64
	maxText    = 60 << 10 // of the book
	// rest is for how long an issue has to be gone to be a new one.
	rest = time.Hour
	// A burst of messages may go out at once, and then one each pace.
	burst = 20
	pace  = 30 * time.Second
)

// ReadBook reads what String wrote. What cannot be read is an empty one: too much is told rather
// than nothing.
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
		if enc.Encode(b) != nil { // there is nothing in it that JSON does not have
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

// forget removes what has been over for long.
func (b *Book) forget(now time.Time) {
	b.Told = slices.DeleteFunc(b.Told, func(t Told) bool {
		return t.Severity == "" && now.Sub(time.UnixMilli(t.Since)) > rest
	})
}

// room says whether one more message is not too many.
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
	b.Waiting = append(b.Waiting, Letter{b.Last, now.UnixMilli(), m})
	if n := len(b.Waiting) - maxWaiting; n > 0 {
		b.Waiting = slices.Clone(b.Waiting[n:])
	}
}

// open has the book know the ways that there are. A way that is added begins with the next message.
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

// tidy removes what has gone all ways.
func (b *Book) tidy() {
	b.Waiting = slices.DeleteFunc(b.Waiting, func(l Letter) bool {
		for _, p := range b.Ways {
			if p.Done < l.Number {
				return false
			}
		}
		return true
	})
}

// next gives the first message that has not gone that way.
func (b *Book) next(way string) (Letter, bool) {
	p, known := b.Ways[way]
	for _, l := range b.Waiting {
		if known && l.Number > p.Done {
			return l, true
		}
	}
	return Letter{}, false
}

// take notes who is at a message. It is not taken from somebody else who has begun meanwhile: was
// is who had it.
func (b *Book) take(way string, number uint64, by string, was Progress) bool {
	if p, known := b.Ways[way]; !known || p != was {
		return false
	}
	b.Ways[way] = Progress{Done: was.Done, Taken: number, By: by}
	return true
}

// pass notes that all up to a message have gone that way.
func (b *Book) pass(way string, number uint64) {
	if p, known := b.Ways[way]; known && p.Done < number {
		b.Ways[way] = Progress{Done: number}
		b.tidy()
	}
}

// id is a message's, and no other one's.
func (b *Book) id(number uint64) string {
	return strconv.FormatInt(b.Born, 36) + "-" + strconv.FormatUint(number, 10)
}
