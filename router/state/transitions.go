// This file lists the states of a session's transaction, and the transitions between them that are known to be safe.

package state

// phase is the state of a session's transaction.
type phase uint8

const (
	// No transaction is open.
	idle           phase = iota
	idleAfterError       // a statement has failed that may have begun one, and an error has no status
	announced            // SET TRANSACTION has run, and nothing else
	maybeAnnounced       // a SET TRANSACTION may still apply, but cannot be repeated

	// A transaction is open, and a rollback would undo all of it.
	empty             // its opening statements recreate it
	reading           // it may have a snapshot or locks
	writing           // it may have changed rows
	readingAfterError // the error may have ended it, so that the next write is committed at once
	writingAfterError

	// unknown follows each transition that is not listed.
	unknown

	// The transaction has ended with its server. An implicit one had autocommit=0, and neither BEGIN nor a savepoint.
	lost // the client has not been told
	lostImplicit
	lostWrite // it was one write in autocommit
	refusing  // the client has been told, and has not ended it
	refusingImplicit
	aborted // an error has ended it, but a COMMIT would seem to confirm it

	phaseCount
)

// event is something that happens to a transaction.
type event uint8

const (
	// A statement has run, and a transaction is open.
	onBegin     event = iota // a BEGIN before any work, without a snapshot
	onRestart                // any other BEGIN, or a COMMIT or ROLLBACK that completion_type has chained
	onSavepoint              // a SAVEPOINT before any work
	onRead                   // also SET, SHOW and any other SAVEPOINT
	onWrite                  // also CALL, and several reads or writes in one command
	onOther                  // XA, DDL, a write outside InnoDB, and whatever else a rollback may not undo

	// The server has answered, and no transaction is open.
	onEnd
	onAnnounce     // a SET TRANSACTION that can be repeated
	onStillPending // anything else, while a SET TRANSACTION may apply

	// A command has failed.
	onError
	onErrorOutside // the last status showed no transaction

	// The next primary has proven the outcome of an interrupted commit.
	onCommitted
	onRolledBack

	// The session goes to another server. If this is not listed for its state, it is closed instead.
	onMove         // no transaction is open
	onMoveExplicit // one is open
	onMoveImplicit

	// The router has answered a statement with error 1213.
	onRefusedBegin // or SAVEPOINT
	onRefusedWrite
	onRefusedCommit
	onRefusedOther
	// onDismiss means that the client has left a lost transaction.
	onDismiss

	eventCount
)

type (
	from []phase
	on   []event
)

// unchanged stands for the state that a transition has started from.
const unchanged = phaseCount

var (
	outside    = from{idle, idleAfterError, announced, maybeAnnounced}
	unwritten  = from{idle, announced, maybeAnnounced, empty, reading, readingAfterError}
	written    = from{writing, writingAfterError}
	working    = from{reading, writing, readingAfterError, writingAfterError}
	lossPhases = from{lost, lostImplicit, lostWrite, refusing, refusingImplicit, aborted}
)

// transitions has no row that moves an unknown transaction, and none for onOther.
var transitions = []struct {
	from from
	on   on
	to   phase
}{
	// The beginning. A BEGIN after other work can inherit characteristics that the router does not know.
	{from{idle, idleAfterError, announced}, on{onAnnounce}, announced},
	{from{idle, idleAfterError, announced, empty}, on{onBegin}, empty},
	{outside, on{onRestart}, reading},
	{working, on{onRestart}, reading},
	{from{empty, unknown}, on{onRestart}, reading},
	{from{idle, announced, empty}, on{onSavepoint}, empty},

	// The work.
	{unwritten, on{onRead}, reading},
	{unwritten, on{onWrite}, writing},
	{written, on{onRead, onWrite}, writing},

	// Errors. An empty transaction has no locks, so it cannot be the victim of a deadlock.
	{from{reading, readingAfterError}, on{onError}, readingAfterError},
	{written, on{onError}, writingAfterError},
	{from{empty, announced, maybeAnnounced}, on{onError}, unchanged},
	{from{idle}, on{onErrorOutside}, idle},
	{from{idleAfterError, unknown}, on{onErrorOutside}, idleAfterError},

	// The end.
	{outside, on{onEnd}, idle},
	{working, on{onEnd}, idle},
	{from{empty, unknown}, on{onEnd}, idle},
	{outside, on{onStillPending}, maybeAnnounced},
	{working, on{onStillPending}, maybeAnnounced},
	{from{unknown}, on{onStillPending}, maybeAnnounced},

	// An interrupted commit. One that took place leaves an empty transaction for the COMMIT to end on the next server.
	{unwritten, on{onCommitted}, empty},
	{written, on{onCommitted}, empty},
	{working, on{onRolledBack}, reading},
	{from{idle, announced, maybeAnnounced}, on{onRolledBack}, lostWrite},

	// A change of server.
	{from{idle, idleAfterError}, on{onMove}, idle},
	{from{announced, refusing, refusingImplicit}, on{onMove}, unchanged},
	{from{empty, lost, lostImplicit, lostWrite, aborted}, on{onMove, onMoveExplicit, onMoveImplicit}, unchanged},
	{working, on{onMoveExplicit}, lost},
	{working, on{onMoveImplicit}, lostImplicit},
	{from{refusing}, on{onMoveExplicit, onMoveImplicit}, lost},
	{from{refusingImplicit}, on{onMoveImplicit}, lostImplicit},

	// A lost transaction. The client of an implicit one may repeat its writes without a rollback.
	{from{lost, refusing}, on{onRefusedBegin, onRefusedWrite, onRefusedOther}, refusing},
	{from{lost, refusing, aborted}, on{onRefusedCommit}, aborted},
	{from{lostImplicit, refusingImplicit}, on{onRefusedBegin}, refusing},
	{from{lostImplicit, refusingImplicit}, on{onRefusedOther}, refusingImplicit},
	{from{lostImplicit, refusingImplicit}, on{onRefusedWrite, onRefusedCommit}, aborted},
	{from{aborted}, on{onRefusedOther}, unchanged},
	{from{lostWrite}, on{onRefusedWrite, onRefusedCommit}, idle},
	{lossPhases, on{onRead, onEnd, onStillPending, onError, onErrorOutside}, unchanged},
	{lossPhases, on{onDismiss}, reading}, // the server's status then shows whether anything is open
}

// nextPhase is transitions, indexed by state and event.
var nextPhase = indexTransitions()

func indexTransitions() (next [phaseCount][eventCount]phase) {
	for p := range phaseCount {
		for ev := range eventCount {
			next[p][ev] = unknown
		}
	}
	for _, row := range transitions {
		for _, p := range row.from {
			for _, ev := range row.on {
				next[p][ev] = row.to
				if row.to == unchanged {
					next[p][ev] = p
				}
			}
		}
	}
	return next
}
