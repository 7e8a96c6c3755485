package wire

import "strings"

// Secrets is what a secret file says while the cluster's secret is changed. Only the first line, the
// secret itself, is there otherwise.
type Secrets struct {
	Uses string // others are shown that we have it
	Next string // what will be used, and is accepted already
	Last string // what was used, and is still accepted
}

// These lines stand between two secrets. None that was ever made has one in it.
const (
	nextLine = "\n# ha secret rotate: the next one\n"
	lastLine = "\n# ha secret rotate: the last one\n"
)

// ReadSecrets takes the text of a file apart.
func ReadSecrets(text string) Secrets {
	if uses, next, ok := strings.Cut(text, nextLine); ok {
		return Secrets{Uses: uses, Next: strings.TrimSpace(next)}
	}
	uses, last, _ := strings.Cut(text, lastLine)
	return Secrets{Uses: uses, Last: strings.TrimSpace(last)}
}

// String is the text of the file.
func (s Secrets) String() string {
	switch {
	case s.Next != "":
		return s.Uses + nextLine + s.Next
	case s.Last != "":
		return s.Uses + lastLine + s.Last
	}
	return s.Uses
}
