package notify

import (
	"errors"
	"time"
)

// Delivery is the state machine that delivers messages through one channel, in order. It does no I/O.
//
// An agent claims a message in the Outbox before sending it, and marks it done afterwards. A message is
// therefore sent twice only if the agent dies before it records the result.
type Delivery struct {
	Channel string
	Self    string // id of the agent
	// ClaimTimeout is how long another agent's claim on a message is respected.
	ClaimTimeout time.Duration

	born    int64     // creation time of the Outbox, which identifies it
	arrived uint64    // number of the last message delivered or dropped, which the Outbox may not show yet
	at      uint64    // number of the message that was last attempted
	tries   int       // number of attempts to send the current message
	until   time.Time // end of the current backoff
	other   Progress  // another agent's claim
	since   time.Time // when the other agent's claim was first seen
}

// Step is the next action of a [Delivery].
type Step int

// The steps.
const (
	StepWait  Step = iota // there is nothing to do now
	StepClaim             // claim the message
	StepSend
	StepFinish // mark the message done
)

const (
	// sendInterval is the delay between messages, because chat services accept only one per second.
	sendInterval  = time.Second
	maxBackoff    = 5 * time.Minute // maximum delay between attempts
	maxMessageAge = time.Hour       // age, since it was queued, at which an undeliverable message is dropped
	maxRejections = 3               // attempts for a message whose content is rejected
)

// answerError is an error response from a channel, with its effect on retries.
type answerError struct {
	error
	refused bool          // the content was rejected; other messages may succeed
	after   time.Duration // requested retry delay
}

// Next returns the next step. active is true if this agent is responsible for sending.
func (c *Delivery) Next(now time.Time, b *Outbox, active bool) (Step, QueuedMessage) {
	if c.born != b.Born {
		*c = Delivery{Channel: c.Channel, Self: c.Self, ClaimTimeout: c.ClaimTimeout, born: b.Born}
	}
	l, ok := b.next(c.Channel)
	switch p := b.Channels[c.Channel]; {
	case !ok:
		c.other = Progress{}
		return StepWait, l
	case l.Number <= c.arrived:
		return StepFinish, l
	case !active || now.Before(c.until):
		c.other = Progress{}
		return StepWait, l
	case p.Taken != l.Number:
		return StepClaim, l
	case p.By == c.Self:
		return StepSend, l
	case p != c.other:
		c.other, c.since = p, now
		return StepWait, l
	case now.Sub(c.since) < c.ClaimTimeout:
		return StepWait, l
	}
	return StepClaim, l
}

// Ended records the result of an attempt and reports whether the message was dropped.
func (c *Delivery) Ended(now time.Time, l QueuedMessage, err error) (givenUp bool) {
	if c.at != l.Number {
		c.at, c.tries = l.Number, 0
	}
	c.tries++
	var answer answerError
	errors.As(err, &answer)
	givenUp = err != nil && (now.Sub(time.UnixMilli(l.Made)) > maxMessageAge || answer.refused && c.tries >= maxRejections)
	if err == nil || givenUp {
		c.arrived, c.until = l.Number, now.Add(sendInterval)
		return givenUp
	}
	c.until = now.Add(min(max(sendInterval<<min(c.tries-1, 10), answer.after), maxBackoff))
	return false
}
