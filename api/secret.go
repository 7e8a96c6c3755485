package api

// Steps of a secret rotation. All agents complete a step before any starts the next.
const (
	SecretLook   = ""       // change nothing, and only return the agent's state
	SecretAccept = "accept" // also accept the new secret
	SecretUse    = "use"    // present the new secret, and still accept the old one
	SecretEnd    = "end"    // stop accepting the old secret
)

// SecretStep asks an agent to carry out one step of a secret rotation.
type SecretStep struct {
	Do     string `json:"do"`
	Secret string `json:"secret,omitempty"` // the new secret
	// Stored means that the caller updates the source of the agents' secret files, so they change only their memory.
	Stored bool `json:"stored,omitempty"`
}

// SecretState is an agent's progress in a rotation. Only holders of the secret can request it.
type SecretState struct {
	Name string `json:"name"`
	Uses string `json:"uses"`
	Next string `json:"next,omitempty"`
	Last string `json:"last,omitempty"`
	File string `json:"file"`
}
