package commands

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestHelpListsEveryCommand(t *testing.T) {
	var out bytes.Buffer
	if code := run(t.Context(), []string{"ha", "--help"}, &out, &out); code != 0 || !strings.Contains(out.String(), "DAILY USE:\n   status ") {
		t.Fatalf("exit code %d: %s", code, &out)
	}
	for _, c := range newApp(io.Discard, io.Discard).VisibleCommands() {
		if n := strings.Count(out.String(), "\n   "+c.Name+" "); n != 1 {
			t.Errorf("%s is listed %d times: see helpGroups", c.Name, n)
		}
	}
}
