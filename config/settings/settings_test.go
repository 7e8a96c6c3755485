package settings

import (
	"bytes"
	"errors"
	"testing"

	"ha/internal/wire"
)

func TestCredentialsSurviveARotation(t *testing.T) {
	steps := []wire.Secrets{{Uses: "old"}, {Uses: "old", Next: "new"}, {Uses: "new", Last: "old"}, {Uses: "new"}}
	for written, secrets := range steps[:3] {
		s := Section{Values: map[string]string{"s3": "bucket"}}
		if err := s.Seal(secrets, "password"); err != nil || bytes.Contains(s.Sealed[0], []byte("password")) {
			t.Fatalf("sealed as %q: %v", s.Sealed, err)
		}
		opens := func(s Section, all []wire.Secrets) {
			t.Helper()
			for _, reader := range all {
				var got string
				if err := s.Unseal(reader, &got); got != "password" {
					t.Errorf("written at step %d, read with %+v: %q, %v", written, reader, got, err)
				}
			}
		}
		opens(s, steps[:3])
		text, _ := s.Encode()
		text, err := Reseal(text, steps[2], steps[3])
		if err != nil {
			t.Fatal(err)
		}
		opens(Decode(text), steps[2:])
		if err := Decode(text).Unseal(steps[0], new(string)); !errors.Is(err, ErrOtherSecret) {
			t.Errorf("the old secret after the rotation: %v", err)
		}
	}
}
