package raftfsm

import (
	"strconv"
	"strings"
)

// AcksTold gives what an event says of who acknowledges from then on: how many of whom. ok is
// false for events that do not speak of it.
func (e Event) AcksTold() (k int, of []string, ok bool) {
	text := e.Text
	switch e.Kind {
	case CmdPromote:
		_, text, _ = strings.Cut(text, ", ")
		text, _, _ = strings.Cut(text, "; ")
	case CmdAcks:
		text, _, _ = strings.Cut(text, ": ")
	default:
		return 0, nil, false
	}
	if strings.HasPrefix(text, "no acknowledgements") {
		return 0, nil, true
	}
	number, members, ok := strings.Cut(strings.Replace(text, " acknowledgements of ", " acknowledgement of ", 1), " acknowledgement of ")
	if !ok {
		return 0, nil, false
	}
	if k = 1; number != plural(1) {
		var err error
		if k, err = strconv.Atoi(number); err != nil {
			return 0, nil, false
		}
	}
	return k, strings.Split(members, ", "), true
}

// PrimaryTold is the name of whom an event made the primary, also where that is no member any
// more; empty: nobody.
func (e Event) PrimaryTold() string {
	switch e.Kind {
	case CmdSettle:
		name, _, _ := strings.Cut(e.Text, " is the primary of epoch ")
		return name
	case CmdPromote:
		name, _, _ := strings.Cut(strings.TrimPrefix(e.Text, "promoting "), " for epoch ")
		return name
	}
	return ""
}
