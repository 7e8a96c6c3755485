package state

import (
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var (
	sequenceLength  = flag.Int("sequences.length", 2, "how many commands TestAllSequences puts between a start and an ending")
	sequenceSeed    = flag.Uint64("sequences.seed", 1, "the seed of the random sequences")
	randomSequences = flag.Int("sequences.random", 20_000, "how many sequences TestRepeatedCrashes runs")
)

var (
	starts = [][]*command{
		nil,
		parseSequence(setLevel),
		parseSequence(setLevel, "BEGIN"),
		parseSequence("BEGIN", insertRow),
		parseSequence("SET autocommit = 0"),
		parseSequence("SET autocommit = 0", insertRow),
		parseSequence("SET autocommit = 0", "SAVEPOINT s", insertRow),
		parseSequence("SET completion_type = CHAIN", "BEGIN", insertRow),
		parseSequence("XA START 'x'", insertRow),
		parseSequence("XA START 'x'", insertRow, "XA END 'x'", "XA PREPARE 'x'"),
	}
	// The ending commits whatever a client that ignores errors has left.
	ending = parseSequence(insertRow, "COMMIT")
)

func parseSequence(statements ...string) (sequence []*command) {
	for _, sql := range statements {
		sequence = append(sequence, commandFor(sql))
	}
	return sequence
}

func describe(sequence []*command) string {
	var statements []string
	for _, c := range sequence {
		statements = append(statements, c.sql)
	}
	return strings.Join(statements, " | ")
}

func firstRowOf(position int) rowSet { return 1 << (maxActions * position) }

func randomSequence(random *rand.Rand, length int) []*command {
	sequence := slices.Clone(starts[random.IntN(len(starts))])
	for range length {
		sequence = append(sequence, commands[random.IntN(len(commands))])
	}
	return sequence
}

// allSequences yields each start, followed by each choice of up to length commands and the ending.
func allSequences(starts [][]*command, choices []*command, length int) iter.Seq[[]*command] {
	return func(yield func([]*command) bool) {
		for _, start := range starts {
			if !yield(slices.Concat(start, ending)) {
				return
			}
			if length == 0 {
				continue
			}
			var longer [][]*command
			for _, c := range choices {
				longer = append(longer, append(slices.Clip(start), c))
			}
			for sequence := range allSequences(longer, choices, length-1) {
				if !yield(sequence) {
					return
				}
			}
		}
	}
}

// playSequence returns the last thing that the client has seen, and the oracle's objection on either flavor.
func playSequence(sequence []*command, crashes []crash) (outcome, error) {
	if seen, err := playOnFlavor(true, sequence, crashes); err != nil {
		return seen, fmt.Errorf("%w, on MariaDB", err)
	}
	return playOnFlavor(false, sequence, crashes)
}

func playOnFlavor(mariaDB bool, sequence []*command, crashes []crash) (outcome, error) {
	router := newModelRouter(mariaDB)
	judge := oracle{direct: router.server}
	var seen outcome
	for i, c := range sequence {
		seen = router.execute(c, firstRowOf(i), crashes[i])
		if err := judge.judge(c, firstRowOf(i), seen, &router.server); err != nil {
			return seen, fmt.Errorf("%w: got %s after %s, with the crashes %v", err, seen, describe(sequence[:i+1]), crashes[:i+1])
		}
		if seen == sawClosed || router.session == nil {
			return sawClosed, nil
		}
	}
	return seen, nil
}

// eachCrash yields a crash before each command, and one after each number of its actions.
func eachCrash(sequence []*command) iter.Seq[[]crash] {
	return func(yield func([]crash) bool) {
		crashes := slices.Repeat([]crash{noCrash}, len(sequence))
		for i, c := range sequence {
			for at := crashBefore; int(at) <= len(c.actions); at++ {
				crashes[i] = at
				if !yield(crashes) {
					return
				}
			}
			crashes[i] = noCrash
		}
	}
}

// playAll counts the last outcomes of all sequences with one crash. It stops at the first objection.
func playAll(length int) (map[outcome]int, error) {
	counts := map[outcome]int{}
	for sequence := range allSequences(starts, commands, length) {
		for crashes := range eachCrash(sequence) {
			seen, err := playSequence(sequence, crashes)
			if err != nil {
				return counts, err
			}
			counts[seen]++
		}
	}
	return counts, nil
}

func TestAllSequences(t *testing.T) {
	counts, err := playAll(*sequenceLength)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d kinds of commands; the runs ended with %v", len(commands), counts)
}

func TestRepeatedCrashes(t *testing.T) {
	random := rand.New(rand.NewPCG(*sequenceSeed, 0))
	for range *randomSequences {
		sequence := append(randomSequence(random, 8), ending...)
		crashes := slices.Repeat([]crash{noCrash}, len(sequence))
		for range 3 {
			i := random.IntN(len(sequence))
			crashes[i] = crashBefore + crash(random.IntN(len(sequence[i].actions)+2))
		}
		if _, err := playSequence(sequence, crashes); err != nil {
			t.Fatal(err)
		}
	}
}

// A router that closed every session would satisfy the oracle.
func TestOrdinarySessionsStayOpen(t *testing.T) {
	ordinary := parseSequence(":ping", "SELECT COUNT(*) FROM t", insertRow, badInsert, lockPair, "SAVEPOINT s", "COMMIT", "ROLLBACK")
	for start, latest := range map[string]crash{"SET autocommit = 0": 0, "BEGIN": crashBefore} {
		for sequence := range allSequences([][]*command{parseSequence(start)}, ordinary, 3) {
			for crashes := range eachCrash(sequence) {
				mustSurvive := slices.Max(crashes) <= latest
				if seen, _ := playSequence(sequence, crashes); seen == sawClosed && mustSurvive {
					t.Fatalf("closed: %s, with the crashes %v", describe(sequence), crashes)
				}
			}
		}
	}
}

func TestOracleFindsWrongTransitions(t *testing.T) {
	for name, mutant := range map[string]struct {
		from phase
		on   event
		to   phase
	}{
		"writes are lost silently":         {writing, onMoveExplicit, empty},
		"a snapshot is lost silently":      {reading, onMoveExplicit, empty},
		"a write is overlooked":            {empty, onWrite, reading},
		"a deadlock is overlooked":         {writing, onError, writing},
		"an unknown transaction is moved":  {unknown, onMoveExplicit, lost},
		"a hidden transaction is moved":    {unknown, onErrorOutside, idle},
		"only the first write is refused":  {lost, onRefusedWrite, aborted},
		"a repeated COMMIT is confirmed":   {lost, onRefusedCommit, idle},
		"a commit that took place is lost": {writing, onCommitted, reading},
	} {
		nextPhase[mutant.from][mutant.on] = mutant.to
		if _, err := playAll(2); err == nil {
			t.Errorf("the oracle has not noticed that %s", name)
		}
		nextPhase = indexTransitions()
	}
}

func TestTransitionsAreUnambiguous(t *testing.T) {
	var listed [phaseCount][eventCount]bool
	for i, row := range transitions {
		for _, p := range row.from {
			for _, ev := range row.on {
				if listed[p][ev] {
					t.Errorf("row %d repeats state %d and event %d", i, p, ev)
				}
				listed[p][ev] = true
			}
		}
	}
}

func TestUnlistedTransitionPreventsAMove(t *testing.T) {
	for p := range phaseCount {
		for ev := range eventCount {
			if nextPhase[p][ev] != unknown {
				continue
			}
			s := newModelRouter(false).session
			s.transaction.phase = p
			awaited := s.transaction.awaitsRollback()
			s.apply(ev)
			if s.Obstacle() == "" || s.ObstacleAfterRollback() == "" {
				t.Errorf("state %d, event %d: the session would be moved", p, ev)
			}
			if awaited && !s.belongsToLoss(commandFor(insertRow).effects()) {
				t.Errorf("state %d, event %d: the rest of a lost transaction would be run", p, ev)
			}
		}
	}
}
