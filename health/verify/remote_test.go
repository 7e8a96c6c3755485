package verify

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ha/api"
	"ha/internal/coded"
)

func TestUnreachableNodeHasAdvice(t *testing.T) {
	agent := httptest.NewTLSServer(http.NotFoundHandler())
	node := Remote{Name: "n3", Addr: agent.Listener.Addr().String(), Client: agent.Client()}
	agent.Close()
	_, err := node.Ask(t.Context(), api.AskData{}, func() {})
	if e := coded.From(err); e.Exit != coded.ExitUnreachable || !strings.Contains(e.Msg, "n3") || !strings.Contains(e.Hint, "--node") {
		t.Errorf("%+v", e)
	}
}
