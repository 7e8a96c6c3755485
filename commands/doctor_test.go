package commands

import (
	"flag"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"ha/api"
)

func TestNoFindingsAreAnEmptyList(t *testing.T) {
	var out strings.Builder
	flags := flag.NewFlagSet("doctor", flag.ContinueOnError)
	flags.String("output", "json", "")
	err := printFindings(cli.NewContext(&cli.App{Writer: &out}, flags, nil), api.Diagnosis{}, "")
	if err != nil || !strings.Contains(out.String(), `"findings": []`) {
		t.Errorf("got %s, %v", &out, err)
	}
}
