package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// scripts/test.sh runs the clusters of different files at the same time.
//
//ha:run none=test
func TestFilesShareNoAddresses(t *testing.T) {
	files, err := filepath.Glob("../*/*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no test files: %v", err)
	}
	subnets := regexp.MustCompile(`127\.0\.[1-9]\d*\.`)
	usedBy := map[string]string{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, subnet := range subnets.FindAllString(string(source), -1) {
			if other := usedBy[subnet]; other != "" && other != file {
				t.Errorf("%s and %s both use %s0/24", other, file, subnet)
			}
			usedBy[subnet] = file
		}
	}
}
