package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// outboxWith returns an Outbox with n messages.
func outboxWith(n int) *Outbox {
	var b Outbox
	b.open(begin, []string{"way", "other"})
	for i := range n {
		b.add(begin, Message{Event: Appeared, What: fmt.Sprint("message ", i+1)})
	}
	return &b
}

// The backoff grows to a limit, and after an hour the message is dropped for the next one.
func TestBackoff(t *testing.T) {
	no := errors.New("no")
	for _, c := range []struct {
		name  string
		err   error
		first []time.Duration // pauses in seconds
		tries int
		over  time.Duration
	}{
		{"no answer", no, []time.Duration{1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300}, 21, time.Hour},
		{"it wants to be left alone", answerError{error: no, after: 30 * time.Second}, []time.Duration{30, 30, 30, 30, 30, 32, 64}, 21, time.Hour},
		{"it does not like the message", answerError{error: no, refused: true}, []time.Duration{1, 2}, 3, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			b, now, last := outboxWith(2), begin, begin
			k := Delivery{Channel: "way", Self: "a1", ClaimTimeout: claimTimeout}
			var pauses []time.Duration
			for tries := 0; ; now = now.Add(time.Second) {
				what, l := k.Next(now, b, true)
				if what == StepWait {
					continue
				}
				if what == StepFinish || l.Number != 1 {
					t.Fatalf("at %s: step %d of message %d", now.Sub(begin), what, l.Number)
				}
				if what == StepClaim && !b.claim("way", l.Number, "a1", b.Channels["way"]) {
					t.Fatal("not taken")
				}
				if tries++; tries > 1 {
					pauses = append(pauses, now.Sub(last)/time.Second)
				}
				last = now
				if k.Ended(now, l, c.err) {
					if tries < c.tries-2 || tries > c.tries+2 || now.Sub(begin) < c.over {
						t.Errorf("given up after %s and %d tries", now.Sub(begin), tries)
					}
					break
				}
			}
			if len(pauses) < len(c.first) || !slices.Equal(pauses[:len(c.first)], c.first) {
				t.Errorf("pauses %d, want %d", pauses, c.first)
			}
			if what, l := k.Next(now, b, false); what != StepFinish || l.Number != 1 {
				t.Errorf("then: step %d of message %d", what, l.Number)
			}
			b.finish("way", 1)
			if what, l := k.Next(now.Add(sendInterval), b, true); what != StepClaim || l.Number != 2 {
				t.Errorf("then: step %d of message %d", what, l.Number)
			}
		})
	}
}

// If two agents claim a message at once, only one gets it.
func TestClaim(t *testing.T) {
	b := outboxWith(1)
	was := b.Channels["way"]
	if !b.claim("way", 1, "a1", was) || b.claim("way", 1, "a2", was) {
		t.Errorf("%+v", b.Channels)
	}
	if b.claim("none", 1, "a1", Progress{}) {
		t.Error("there is no such way")
	}
}

// A failing channel does not delay the other, and the Outbox stays small.
func TestFailingChannel(t *testing.T) {
	b := outboxWith(3)
	b.finish("other", 3)
	if l, ok := b.next("other"); ok {
		t.Errorf("%+v is delivered again", l)
	}
	if l, _ := b.next("way"); l.Number != 1 {
		t.Errorf("%+v comes first", l)
	}
	for range 3 * maxWaiting {
		b.add(begin, Message{What: strings.Repeat(`"<\`, 1000), Next: strings.Repeat("é", 1000)})
	}
	text := b.String()
	if len(text) > maxText || len(b.Waiting) < maxWaiting/2 {
		t.Errorf("%d bytes, %d messages", len(text), len(b.Waiting))
	}
	again := ParseOutbox(text)
	if again.String() != text {
		t.Error("reading and writing changes it")
	}
	if l, ok := b.next("other"); !ok || l.Number <= 3 {
		t.Errorf("%+v, %v", l, ok)
	}
	b.open(begin, []string{"other", "third"})
	if _, ok := b.next("third"); ok {
		t.Error("a way that was added begins with what is old")
	}
	b.finish("other", b.Last)
	if len(b.Waiting) > 0 {
		t.Errorf("%d messages wait for a way that was removed", len(b.Waiting))
	}
}

// An unreadable Outbox is replaced, and the messages in the new one are sent.
func TestReplacedOutbox(t *testing.T) {
	b := outboxWith(5)
	k := Delivery{Channel: "way", Self: "a1", ClaimTimeout: claimTimeout}
	_, l := k.Next(begin, b, true)
	k.Ended(begin, l, nil)
	lost := ParseOutbox("{")
	lost.open(begin.Add(time.Second), []string{"way"})
	lost.add(begin, Message{What: "new"})
	if what, l := k.Next(begin.Add(time.Second), &lost, true); what != StepClaim || l.What != "new" {
		t.Errorf("step %d, %+v", what, l)
	}
}
