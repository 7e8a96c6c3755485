package notify

import (
	"errors"
	"time"

	"ha/internal/wait"
)

// Delivery is the state machine that delivers messages through one channel, in order. It does no I/O.
//
// An agent claims a message in the Outbox before sending it, and marks it done afterwards. A message is
// therefore sent twice only if the agent dies before it records the result.
type Delivery struct {
	Channel string
	Self    string // id of the agent
	// ClaimTimeout is how long to wait for another agent to send a message that it has claimed, before taking over.
	ClaimTimeout time.Duration

	created int64     // creation time of the Outbox, which identifies it
	arrived uint64    // number of the last message delivered or dropped, which the Outbox may not show yet
	at      uint64    // number of the message that was last attempted
	tries   int       // number of attempts to send the current message
	until   time.Time // end of the current backoff
	other   Progress  // another agent's claim
	since   time.Time // when the other agent's claim was first seen
}

// Step is the next action of a [Delivery].
type Step int

// The actions that [Delivery.Next] can return.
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
func (d *Delivery) Next(now time.Time, b *Outbox, active bool) (Step, QueuedMessage) {
	if d.created != b.Created {
		*d = Delivery{Channel: d.Channel, Self: d.Self, ClaimTimeout: d.ClaimTimeout, created: b.Created}
	}
	msg, ok := b.next(d.Channel)
	switch p := b.Channels[d.Channel]; {
	case !ok:
		d.other = Progress{}
		return StepWait, msg
	case msg.Number <= d.arrived:
		return StepFinish, msg
	case !active || now.Before(d.until):
		d.other = Progress{}
		return StepWait, msg
	case p.Taken != msg.Number:
		return StepClaim, msg
	case p.By == d.Self:
		return StepSend, msg
	case p != d.other:
		d.other, d.since = p, now
		return StepWait, msg
	case now.Sub(d.since) < d.ClaimTimeout:
		return StepWait, msg
	}
	return StepClaim, msg
}

// Ended records the result of an attempt to send msg, and reports whether msg is dropped instead of retried.
func (d *Delivery) Ended(now time.Time, msg QueuedMessage, err error) (dropped bool) {
	if d.at != msg.Number {
		d.at, d.tries = msg.Number, 0
	}
	d.tries++
	var answer answerError
	errors.As(err, &answer)
	dropped = err != nil && (now.Sub(time.UnixMilli(msg.Queued)) > maxMessageAge || answer.refused && d.tries >= maxRejections)
	if err == nil || dropped {
		d.arrived, d.until = msg.Number, now.Add(sendInterval)
		return dropped
	}
	d.until = now.Add(min(max(wait.Backoff(d.tries, sendInterval, maxBackoff), answer.after), maxBackoff))
	return false
}
