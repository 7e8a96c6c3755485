// This file judges what a client sees by the promises of docs/guides/router.md. It knows nothing of the router's states.

package state

import (
	"errors"
	"fmt"
	"slices"
)

// oracle compares a routed session with a direct one whose server never fails.
type oracle struct {
	direct modelServer
	// unit has the rows that the client would send again if it were told to retry.
	unit rowSet
	// sentBegin is true if the client has opened its transaction with BEGIN.
	sentBegin bool
	// doomed is true from error 1213 until the client has ended that transaction.
	doomed bool
	// bracketed is true if that transaction has a BEGIN or a savepoint.
	bracketed bool
	// levelUsedUp is true once an error has ended the effect of a SET TRANSACTION.
	levelUsedUp bool
	// refused is true from error 1213 until the client does anything else.
	refused bool
}

func (c *command) beginsWith(actions ...action) bool {
	return !c.isCall() && slices.Contains(actions, c.actions[0])
}

// judge takes what the client has seen of a command, and the state of the server behind the router.
func (o *oracle) judge(c *command, row rowSet, seen outcome, routed *modelServer) error {
	o.unit |= row * (1<<maxActions - 1)
	switch {
	case routed.duplicates != 0:
		return errors.New("a row was committed twice")
	case seen == sawClosed:
		return o.judgeClosure(c, row, routed)
	case seen == sawRetry:
		return o.judgeRetry(c, routed)
	}
	return o.judgeAnswer(c, row, seen, routed)
}

// judgeClosure accepts what a direct connection could have committed before it was lost.
func (o *oracle) judgeClosure(c *command, row rowSet, routed *modelServer) error {
	for limit := range maxActions + 1 {
		direct := o.direct
		direct.answer(c, row, limit)
		if direct.durable == routed.durable {
			return nil
		}
	}
	return errors.New("a part of a transaction was committed")
}

func (o *oracle) judgeRetry(c *command, routed *modelServer) error {
	d := &o.direct
	if routed.durable&o.unit != 0 || routed.durable != d.durable {
		return errors.New("the client is to retry something that was committed")
	}
	if !o.doomed {
		o.bracketed = !d.manual || o.sentBegin || d.hasSavepoint
		o.doomed = d.inStatus || d.hasSavepoint
	}
	o.bracketed = o.bracketed || c.beginsWith(doBegin, doSnapshot, doSavepoint)
	writes := slices.ContainsFunc(c.actions, func(a action) bool {
		return a == doInsert || a == doInsertMyISAM || a == doFail || a == doDeadlock
	})
	mayRetryAtOnce := writes && !o.bracketed
	o.refused = o.doomed || c.beginsWith(doCommit, doCommitAndChain)
	if mayRetryAtOnce || c.beginsWith(doCommit) {
		o.doomed = false
	}
	o.unit, o.sentBegin = 0, false
	d.rollBack()
	return nil
}

func (o *oracle) judgeAnswer(c *command, row rowSet, seen outcome, routed *modelServer) error {
	d := &o.direct
	before := *d
	want := d.answer(c, row, maxActions).outcome()
	restarts := c.beginsWith(doRollback, doRollbackAndChain, doBegin, doSnapshot)
	if restarts || d.manual && !before.manual {
		o.doomed = false
	}
	confirms := seen == sawOK && c.beginsWith(doCommit, doCommitAndChain)
	failed := want == sawError || c.deadlocks()
	if failed && before.isolated && !d.isolated {
		o.levelUsedUp = true
	}
	keptLevel := o.levelUsedUp && routed.isolated // a documented difference
	works := d.rows&^before.rows != 0 || c.beginsWith(doSelect)
	switch {
	case seen != want:
		return fmt.Errorf("a direct connection gets %s", want)
	case routed.durable != d.durable:
		return fmt.Errorf("the rows %b are committed, but %b on a direct connection", routed.durable, d.durable)
	case confirms && (o.doomed || o.refused):
		return errors.New("the commit of a lost transaction was confirmed")
	case o.doomed && (d.rows != 0 || d.durable != before.durable):
		return errors.New("the rest of a lost transaction was accepted")
	case works && routed.rows != d.rows:
		return errors.New("the transaction goes on without its earlier rows")
	case works && routed.snapshot != d.snapshot:
		return errors.New("the transaction goes on without its snapshot")
	case works && routed.isolated != d.isolated && !keptLevel:
		return errors.New("the transaction has another isolation level")
	case routed.locked != d.locked, routed.xa != d.xa:
		return errors.New("the session goes on without its table locks or its XA transaction")
	}
	o.refused = o.refused && c.beginsWith(doNothing, doSyntaxError)
	switch {
	case !d.inStatus && !d.hasSavepoint:
		o.unit, o.sentBegin = 0, false
	case seen == sawOK && (restarts || confirms):
		o.unit, o.sentBegin = d.rows, c.beginsWith(doBegin, doSnapshot)
	}
	return nil
}
