package commands

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
)

// confirmed asks the operator for confirmation. It returns an error if ctx ends before the answer.
func confirmed(ctx context.Context, c *cli.Context) (bool, error) {
	answer, err := prompt(ctx, c.App.ErrWriter, bufio.NewReader(c.App.Reader), "Type yes to continue: ")
	return answer == "yes", err
}

// prompt prints a question and returns the next line of input, or "" at the end of the input.
func prompt(ctx context.Context, w io.Writer, in *bufio.Reader, question string) (string, error) {
	fmt.Fprint(w, question)
	answer := make(chan string, 1)
	go func() {
		line, _ := in.ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(w)
		return "", ctx.Err()
	case a := <-answer:
		return a, nil
	}
}

func isTerminalInput(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && isTerminal(f)
}
