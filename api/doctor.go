package api

// AskDoctor is what is wanted of the agent whose mysqld is looked at.
type AskDoctor struct {
	Fix bool `json:"fix,omitempty"` // do what is safe
}

// Diagnosis is what a host has that hurts, or will.
type Diagnosis struct {
	Findings []Finding `json:"findings"`
	// Advice is what could be improved. It does not count for the exit code.
	Advice []Finding `json:"advice,omitempty"`
	// Skipped is what could not be looked at, and why.
	Skipped []string `json:"skipped,omitempty"`
}

// Finding is one of them, with its cure.
type Finding struct {
	Code string `json:"code"` // stable word, HA-...
	Text string `json:"text"` // what is so, and what it means
	Do   string `json:"do"`   // what to do about it
	// Fixed is what --fix has done about it, NotFixed why it has not.
	Fixed    string `json:"fixed,omitempty"`
	NotFixed string `json:"not_fixed,omitempty"`
}
