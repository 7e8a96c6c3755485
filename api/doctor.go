package api

// AskDoctor asks an agent to check its mysqld.
type AskDoctor struct {
	Fix bool `json:"fix,omitempty"` // apply the safe fixes
}

// Diagnosis lists the current and potential problems of a host.
type Diagnosis struct {
	Findings []Finding `json:"findings"`
	// Advice lists possible improvements. They do not affect the exit code.
	Advice []Finding `json:"advice,omitempty"`
	// Skipped lists the checks that could not run, and why.
	Skipped []string `json:"skipped,omitempty"`
}

// Add adds each finding to the problems or to the advice.
func (d *Diagnosis) Add(found ...Finding) {
	for _, f := range found {
		if f.Advisory {
			d.Advice = append(d.Advice, f)
		} else {
			d.Findings = append(d.Findings, f)
		}
	}
}

// Finding is one problem and its remedy.
type Finding struct {
	Code string `json:"code"` // stable HA- code
	Text string `json:"text"` // the problem and its consequence
	Do   string `json:"do"`   // what to do about it
	// Fixed describes what --fix did, and NotFixed why it did nothing.
	Fixed    string `json:"fixed,omitempty"`
	NotFixed string `json:"not_fixed,omitempty"`
	// Advisory is true if the finding may be intended, and so belongs in [Diagnosis.Advice].
	Advisory bool `json:"-"`
}
