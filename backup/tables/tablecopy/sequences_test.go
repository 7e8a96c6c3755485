package tablecopy

import (
	"slices"
	"testing"
)

func TestSequencesIn(t *testing.T) {
	for expression, want := range map[string][]Name{
		"(nextval(`a`.`s``1`) + lastval(`b`.`t`))": {{"a", "s`1"}, {"b", "t"}},
		"'\\'nextval(`a`.`s`)'":                    nil,
		"concat(`it's`,nextval(`a`.`s`),'x')":      {{"a", "s"}},
	} {
		if got := sequencesIn(expression); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", expression, got, want)
		}
	}
}
