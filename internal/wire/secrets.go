package wire

import "strings"

// Secrets is the content of a secret file. Next and Last are set only during a rotation.
type Secrets struct {
	Uses string // the secret presented to peers
	Next string // the upcoming secret, already accepted
	Last string // the previous secret, still accepted
}

// During a rotation, one of these lines separates the two secrets in the secret file. No generated secret contains them.
const (
	nextLine = "\n# ha secret rotate: the next one\n"
	lastLine = "\n# ha secret rotate: the last one\n"
)

// ReadSecrets parses a secret file.
func ReadSecrets(text string) Secrets {
	if uses, next, ok := strings.Cut(text, nextLine); ok {
		return Secrets{Uses: uses, Next: strings.TrimSpace(next)}
	}
	uses, last, _ := strings.Cut(text, lastLine)
	return Secrets{Uses: uses, Last: strings.TrimSpace(last)}
}

// String returns the content of the secret file.
func (s Secrets) String() string {
	switch {
	case s.Next != "":
		return s.Uses + nextLine + s.Next
	case s.Last != "":
		return s.Uses + lastLine + s.Last
	}
	return s.Uses
}
