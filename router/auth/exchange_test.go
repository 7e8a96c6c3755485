package auth

import (
	"log/slog"
	"testing"

	"ha/router/protocol"
)

func TestLoginWithoutPasswordIsRepeatableBeforeAnyAnswer(t *testing.T) {
	vault, err := NewVault(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for response, want := range map[string]bool{"": true, "\x00": true, "a scramble": false} {
		login := protocol.Login{User: "guest", Plugin: cachingSHA2, Response: []byte(response)}
		if got := vault.Begin(nil, login, nil).Credential().Repeatable(); got != want {
			t.Errorf("response %q: got %t", response, got)
		}
	}
}
