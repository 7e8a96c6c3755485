package kubernetes

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"ha/config"
)

func TestRestoreAnnotation(t *testing.T) {
	for want, r := range map[string]Restore{
		`{}`:         {},
		`{"s3":"a"}`: {S3: "a"},
		`{"s3":"a","endpoint":"b","region":"c","until":"d","history":"e","replace":true,"fallback":true}`: {"a", "b", "c", "d", "e", true, true},
	} {
		if _, j := installed(t, Release{Restore: r}); j.state.Metadata.Annotations["ha/restore"] != want {
			t.Errorf("got %v, want %s", j.state.Metadata.Annotations, want)
		}
	}
}

func TestPodRefusesOtherDataOptions(t *testing.T) {
	for name, c := range map[string]struct {
		options            []string
		witness, newSecret bool
		want               string
	}{
		"unchanged":    {options: []string{"--loose-lower-case-table-names=1", "--max_connections=9"}, want: "<nil>"},
		"changed":      {options: []string{"--lower_case_table_names=0"}, want: "lower_case_table_names must stay at 1"},
		"removed":      {want: "lower_case_table_names must stay at 1"},
		"added":        {options: []string{"--lower_case_table_names=1", "--innodb_page_size=4k"}, want: "innodb_page_size must stay at its default"},
		"a witness":    {witness: true, want: "<nil>"},
		"a new Secret": {newSecret: true, want: "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			n, j := installed(t, Release{Options: map[string]string{"lower_case_table_names": "1"}})
			dir := t.TempDir()
			for key, value := range n.secrets["db-cluster"].Data {
				if key == secretKey || !c.newSecret {
					n.must(os.WriteFile(filepath.Join(dir, key), value, 0o600))
				}
			}
			j.Options = nil // a pod that restarts keeps its options, but reads the latest description of the release
			cfg := config.Config{Name: "db-1", Witness: c.witness, DataDir: dir, SecretPath: filepath.Join(dir, secretKey), MySQL: config.MySQL{Options: c.options}}
			n.wants(InitPod(t.Context(), j.Release, &cfg, io.Discard), c.want)
		})
	}
}
