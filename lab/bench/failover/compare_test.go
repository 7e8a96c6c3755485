package main

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestAwaitTurn(t *testing.T) {
	turn := make(chan struct{}, 1)
	if passed, err := awaitTurn(t.Context(), turn, time.Millisecond); passed || err == nil {
		t.Errorf("the other side is stuck: %t, %v", passed, err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if passed, err := awaitTurn(canceled, turn, time.Minute); passed || !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %t, %v", passed, err)
	}
	turn <- struct{}{}
	if passed, err := awaitTurn(t.Context(), turn, time.Minute); !passed || err != nil {
		t.Errorf("the turn was passed: %t, %v", passed, err)
	}
	close(turn)
	if passed, err := awaitTurn(t.Context(), turn, time.Minute); passed || err != nil {
		t.Errorf("the other side has ended: %t, %v", passed, err)
	}
}
