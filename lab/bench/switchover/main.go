// Command switchover measures how long clients wait during a switchover under load, with and
// without an idle open transaction, and whether a row is lost. It alternates with a script that
// does the same on bare servers.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/lab/stage"
)

// Performance targets.
const (
	wantRatio  = 1.0 // of the p50 to that of the script in the same run
	wantSteady = 2.0 // of the p95 to the p50
)

// settleTime is the pause between switchovers, for ha and the script alike: half a second longer
// than a new primary's cleanup.
const settleTime = 2 * time.Second

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 20, "number of switchovers of each kind; halved for all but the first value of -writers")
	bareRounds := flag.Int("bare", 20, "maximum number of switchovers by the script; 0 skips this")
	list := flag.String("writers", "8,200", "numbers of clients that write, one after the other")
	pace := flag.Duration("pace", 2*time.Millisecond, "pause of a writer between two rows")
	rate := flag.Int("rate", 200, "total rows per second with more than 8 writers; if it is too high, the target falls behind")
	base := flag.String("base-address", "127.0.62.0", "base address of the sandbox; the bare servers use the next network")
	binary := flag.String("ha", "", "path of ha; built if empty")
	against := flag.String("against", "", "path of another build of ha, whose cluster takes the place of the script")
	most := flag.Float64("at-most", wantRatio, "the goal for the ratio of the medians")
	explained := flag.Duration("explain", 500*time.Millisecond, "print the agents' logs for any gap longer than this")
	flag.Parse()
	writers, err := numbers(*list)
	if err != nil {
		return fmt.Errorf("-writers: %w", err)
	}

	if *rate < 1 {
		return errors.New("-rate: want 1 or more")
	}

	st, err := stage.Up(ctx, *binary, *base)
	if err != nil {
		return err
	}
	defer st.Down()
	ha := byAgents(st, *explained)
	if err := ha.prepare(ctx); err != nil {
		return err
	}
	defer ha.stop()
	var script *side
	switch {
	case *against != "":
		next, err := bare.Address(*base, 0)
		if err != nil {
			return err
		}
		other, err := stage.Up(ctx, *against, next)
		if err != nil {
			return err
		}
		defer other.Down()
		script = byAgents(other, *explained)
		script.name = "the other build"
	case *bareRounds > 0:
		c, err := bare.New(ctx, *base)
		if err != nil {
			return fmt.Errorf("bare semi-sync: %w", err)
		}
		defer c.Close()
		script = byScript(c)
	}
	if script != nil {
		script.goal = *most
		if err := script.prepare(ctx); err != nil {
			return err
		}
		defer script.stop()
	}
	began, err := st.Status(ctx)
	if err != nil {
		return err
	}
	var slow error
	for i, n := range writers {
		if i > 0 {
			*rounds, *bareRounds = (*rounds+1)/2, (*bareRounds+1)/2
		}
		err := compare(ctx, ha, script, n, *rounds, *bareRounds, max(*pace, time.Duration(n-8)*time.Second/time.Duration(*rate)))
		if _, late := errors.AsType[verdict](err); err != nil && !late {
			return err
		}
		slow = errors.Join(slow, err)
	}
	end, err := st.Status(ctx)
	if err != nil {
		return err
	}
	v, err := load.Check(ctx, st.Servers, ha.stop(), int(end.Epoch-began.Epoch), 30*time.Second)
	if err != nil {
		return err
	}
	fmt.Println(v)
	if !v.OK() {
		return errors.New("rows were lost, or two servers acknowledged")
	}
	return slow
}

func numbers(list string) (out []int, err error) {
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || n < 1 || n > 1000 {
			return nil, fmt.Errorf("%q: want numbers from 1 to 1000 with commas between them", list)
		}
		out = append(out, n)
	}
	return out, nil
}

// verdict is the error for a missed target.
type verdict struct{ error }

// compare alternates switchovers and prints how long clients waited. It returns a [verdict] if a
// target is missed.
func compare(ctx context.Context, ha, script *side, writers, rounds, bareRounds int, pace time.Duration) error {
	var plain, idle, bare waits
	if err := ha.begin(ctx, writers, pace); err != nil {
		return err
	}
	if script != nil {
		if err := script.begin(ctx, writers, pace); err != nil {
			return err
		}
	}
	for i := range rounds {
		if err := ha.round(ctx, &plain, false); err != nil {
			return err
		}
		if script != nil && i < bareRounds {
			if err := script.round(ctx, &bare, false); err != nil {
				return err
			}
		}
		if err := ha.round(ctx, &idle, true); err != nil {
			return err
		}
	}
	with := fmt.Sprintf("%d writers", writers)
	fmt.Printf("ha switchover, %s, plain: %s\n%s", with, &plain, &plain.steps)
	fmt.Printf("ha switchover, %s, idle BEGIN open: %s\n", with, &idle)
	errs := []error{stage.Steady(plain.gaps, wantSteady), stage.Steady(idle.gaps, wantSteady)}
	if len(bare.gaps) > 0 {
		ratio := stage.Compare(plain.gaps, bare.gaps)
		fmt.Printf("the same by %s: %s\n", script.name, &bare)
		fmt.Printf("ratio of p50, %s: %s; of the slowest writer's: %s\n", with, ratio, stage.Compare(plain.worst, bare.worst))
		errs = append(errs, ratio.AtMost(script.goal, "the p50 of "+script.name))
	}
	if err := errors.Join(errs...); err != nil {
		return verdict{fmt.Errorf("%s: %w", with, err)}
	}
	return nil
}

// errGivenUp means that the old primary did not become read-only in time and remains the primary.
var errGivenUp = errors.New("the switchover was given up")

// ask runs `ha switchover`.
func ask(ctx context.Context, st *stage.Stage) error {
	cmd := exec.CommandContext(ctx, st.Binary, "switchover", "--addr", st.Nodes[0].Agent, "--config", st.ClientConfig(), "--timeout", "20s")
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case cmd.ProcessState != nil && cmd.ProcessState.ExitCode() == coded.ExitBusy:
		return fmt.Errorf("%w:\n%s", errGivenUp, out)
	}
	return fmt.Errorf("ha switchover: %w\n%s", err, out)
}
