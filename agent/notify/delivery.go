package notify

import (
	"errors"
	"time"
)

// Delivery is the state machine that delivers messages through one channel, in order. It does no I/O.
//
// A message is claimed in the Book before sending and marked done afterwards, so it is sent twice only
// if the sending agent dies before recording the result.
type Delivery struct {
	Way  string
	Self string // id of the agent
	// Patience is how long another agent's claim on a message is respected.
	Patience time.Duration

	born    int64     // of the book
	arrived uint64    // the last finished message; the Book may lag behind
	at      uint64    // the message last attempted
	tries   int       // number of attempts for that message
	until   time.Time // end of the current backoff
	other   Progress  // another agent's claim
	since   time.Time // when that claim was first seen
}

// Step is what a courier does next.
type Step int

// The steps.
const (
	Rest Step = iota // there is nothing to do now
	Take             // claim the message
	Send
	Pass // mark the message done
)

const (
	// between is the delay between messages: chats accept one per second.
	between   = time.Second
	longest   = 5 * time.Minute // pause between two tries
	giveUp    = time.Hour       // after the message was made
	maxRefuse = 3               // tries of a message that is refused for what it says
)

// answerError is an error response from a channel, with its effect on retries.
type answerError struct {
	error
	refused bool          // the content was rejected; other messages may succeed
	after   time.Duration // requested retry delay
}

// Next returns the next step. turn is true if this agent is responsible for sending.
func (c *Delivery) Next(now time.Time, b *Book, turn bool) (Step, QueuedMessage) {
	if c.born != b.Born {
		*c = Delivery{Way: c.Way, Self: c.Self, Patience: c.Patience, born: b.Born}
	}
	l, ok := b.next(c.Way)
	switch p := b.Ways[c.Way]; {
	case !ok:
		c.other = Progress{}
		return Rest, l
	case l.Number <= c.arrived:
		return Pass, l
	case !turn || now.Before(c.until):
		c.other = Progress{}
		return Rest, l
	case p.Taken != l.Number:
		return Take, l
	case p.By == c.Self:
		return Send, l
	case p != c.other:
		c.other, c.since = p, now
		return Rest, l
	case now.Sub(c.since) < c.Patience:
		return Rest, l
	}
	return Take, l
}

// Ended records the result of an attempt and reports whether the message was dropped.
func (c *Delivery) Ended(now time.Time, l QueuedMessage, err error) (givenUp bool) {
	if c.at != l.Number {
		c.at, c.tries = l.Number, 0
	}
	c.tries++
	var answer answerError
	errors.As(err, &answer)
	givenUp = err != nil && (now.Sub(time.UnixMilli(l.Made)) > giveUp || answer.refused && c.tries >= maxRefuse)
	if err == nil || givenUp {
		c.arrived, c.until = l.Number, now.Add(between)
		return givenUp
	}
	c.until = now.Add(min(max(between<<min(c.tries-1, 10), answer.after), longest))
	return false
}
