package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"ha/internal/program"
)

// Command runs a program for each message, passing the message on standard input and in the environment.
type Command []string

// Name returns the channel's configuration key.
func (Command) Name() string { return "command" }

// maxOutput is how many bytes of a command's output or a webhook's response are quoted in an error.
const maxOutput = 200

// Send runs the command and kills it when ctx ends.
func (c Command) Send(ctx context.Context, m Message) error {
	text, err := m.document()
	if err != nil {
		return err
	}
	output, err := program.Run(ctx, c, m.env(), bytes.NewReader(text), maxOutput)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errors.New("killed after the timeout (notify.timeout)")
	}
	if output = oneLine(output, maxOutput); err != nil && output != "" {
		return fmt.Errorf("%w: %s", err, output)
	}
	return err
}

// document returns the message as JSON.
func (m *Message) document() ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(m)
	return b.Bytes(), err
}
