package api

// Steps by which the cluster's secret is changed. All agents take one before any takes the next.
const (
	SecretLook   = ""       // nothing is changed
	SecretAccept = "accept" // the next secret is believed as well
	SecretUse    = "use"    // it is shown to others, and the last one still believed
	SecretEnd    = "end"    // the last one is believed no more
)

// SecretStep asks an agent for one step.
type SecretStep struct {
	Do     string `json:"do"`
	Secret string `json:"secret,omitempty"` // the new one
}

// SecretState is how far an agent is. Who asks has the secret.
type SecretState struct {
	Name string `json:"name"`
	Uses string `json:"uses"`
	Next string `json:"next,omitempty"`
	Last string `json:"last,omitempty"`
	File string `json:"file"`
}
