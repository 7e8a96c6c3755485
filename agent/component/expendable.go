package component

import (
	"log/slog"
	"sync"

	"ha/internal/coded"
	"ha/internal/contain"
	"ha/raftfsm"
)

// Expendable lists the parts of the agent that safety does not need. A panic stops such a part, and not the agent.
type Expendable struct {
	mu    sync.Mutex
	parts []*contain.Part
	of    map[Component]*contain.Part
}

// Add adds a part whose owner contains its panics.
func (e *Expendable) Add(name string, log *slog.Logger) *contain.Part {
	e.mu.Lock()
	defer e.mu.Unlock()
	part := contain.New(name, log)
	e.parts = append(e.parts, part)
	return part
}

// AddComponent adds a whole component, which may be nil, and returns it.
func (e *Expendable) AddComponent(name string, log *slog.Logger, c Component) Component {
	if c == nil {
		return nil
	}
	part := e.Add(name, log)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.of == nil {
		e.of = map[Component]*contain.Part{}
	}
	e.of[c] = part
	return c
}

// Of returns the part through which a component must be called. It is nil, but usable, if the component is needed.
func (e *Expendable) Of(c Component) *contain.Part {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.of[c]
}

// Problems reports the parts that have stopped.
func (e *Expendable) Problems() (out []raftfsm.Problem) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, part := range e.parts {
		if err := part.Failure(); err != nil {
			out = append(out, raftfsm.Problem{Code: coded.CodeProblem, Text: err.Error(),
				Next: "report the stack trace in the agent's log as a bug, and restart the agent"})
		}
	}
	return out
}
