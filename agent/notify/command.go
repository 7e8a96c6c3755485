package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"ha/internal/program"
)

// Command runs a program for each message. It gets the message on its standard input and in its
// environment.
type Command []string

// Name is the key of the configuration.
func (Command) Name() string { return "command" }

// maxSaid is how many bytes of output or response an error includes.
const maxSaid = 200

// Send runs the command and kills it when ctx ends.
func (c Command) Send(ctx context.Context, m Message) error {
	text, err := m.document()
	if err != nil {
		return err
	}
	said, err := program.Run(ctx, c, m.env(), bytes.NewReader(text), maxSaid)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errors.New("killed after the timeout (notify.timeout)")
	}
	if said = oneLine(said, maxSaid); err != nil && said != "" {
		return fmt.Errorf("%w: %s", err, said)
	}
	return err
}

// document is the message in JSON.
func (m *Message) document() ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(m)
	return b.Bytes(), err
}
