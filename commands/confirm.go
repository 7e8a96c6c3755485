package commands

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// confirmed asks the operator for confirmation. It returns an error if ctx ends before the answer.
func confirmed(ctx context.Context, c *cli.Context) (bool, error) {
	fmt.Fprint(c.App.ErrWriter, "Type yes to continue: ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(c.App.Reader).ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(c.App.ErrWriter)
		return false, ctx.Err()
	case a := <-answer:
		return a == "yes", nil
	}
}
