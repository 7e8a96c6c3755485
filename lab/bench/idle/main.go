// Command idle measures what the agents of an idle cluster cost: CPU time and
// resident memory, from /proc.
package main

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/lab/stage"
)

// Targets for each agent.
const (
	maxCPU      = 2.0 // percent of a core
	coordinator = 4.0 // maxCPU for the coordinator
	maxRSS      = 40  // MB
)

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	period := flag.Duration("for", time.Minute, "how long to measure")
	base := flag.String("base-address", "127.0.62.0", "base address of the sandbox")
	binary := flag.String("ha", "", "path of ha; built if empty")
	flag.Parse()
	st, err := stage.Up(ctx, *binary, *base)
	if err != nil {
		return err
	}
	defer st.Down()
	if err := wait.For(ctx, stage.Settles); err != nil {
		return err
	}
	shares, err := stage.Shares(ctx, *period, st.UsedByAgents)
	if err != nil {
		return err
	}
	status, err := st.Status(ctx)
	if err != nil {
		return err
	}
	var over []string
	for _, n := range st.Nodes {
		role, limit := "", maxCPU
		if n.Name == status.Coordinator {
			role, limit = " (coordinator)", coordinator
		}
		share := shares[n.Name]
		fmt.Printf("agent of %s%s: %s, over %s\n", n.Name, role, share, *period)
		if share.CPU > limit || share.RSS > maxRSS {
			over = append(over, n.Name)
		}
	}
	if len(over) > 0 {
		return stage.Missed("over the limit (%.0f %%, coordinator %.0f %%, %d MB): %s", maxCPU, coordinator, maxRSS, strings.Join(over, " "))
	}
	return nil
}
