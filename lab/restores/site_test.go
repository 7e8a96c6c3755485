// This file has what outlives the clusters of a test: the bucket, the keys and the ha binary.

package restores

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/objects"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/internal/polltest"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

var all = flag.Bool("all", false, "also run the long scenarios")

// stepTimeout limits each wait and each command.
const stepTimeout = 3 * time.Minute

func long(t *testing.T) {
	t.Helper()
	if !*all {
		t.Skip("make suite NAME=disasters runs it")
	}
}

// site is a bucket and a network. All of its clusters begin with the same secret, so that secrets do not keep them apart.
type site struct {
	*testing.T
	dir, network, binary       string
	secret, keyFile, recipient string
	bucket                     s3.Config
	objects                    objects.Store
	spare                      host // has no agent, and knows only the bucket and the key
}

// newSite starts the S3 server. network has the first three bytes of the addresses.
func newSite(t *testing.T, network string) *site {
	t.Helper()
	mysqltest.Mysqld(t)
	s := &site{T: t, network: network, bucket: s3test.Start(t, network+".250")}
	store, err := s3.Open(s.bucket)
	s.must(err)
	s.dir, err = os.MkdirTemp("", "ha-") // t.TempDir is too long for sockets
	s.must(err)
	t.Cleanup(func() { s.must(os.RemoveAll(s.dir)) })
	s.objects, s.binary, s.keyFile = store.Objects(), filepath.Join(s.dir, "ha"), filepath.Join(s.dir, "key")
	s.must(stage.Build(t.Context(), s.binary, "ha"))
	s.secret, s.recipient = s.run(s.binary, "keygen"), s.run(s.binary, "backup", "keygen", s.keyFile)
	s.spare = s.newCluster(sparePlace).newHost(s.recoverySettings())
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) ctx() context.Context { return mysqltest.Ctx(s, stepTimeout) }

func (s *site) step(format string, args ...any) {
	s.Helper()
	s.Log(stamp(time.Now()), fmt.Sprintf(format, args...))
}

// await polls only once a second, because most conditions start a process.
func (s *site) await(what string, condition func() (ok bool, state string)) {
	s.Helper()
	polltest.Succeeds(s, stepTimeout, what, polltest.Described(func() (bool, string) {
		ok, state := condition()
		if !ok {
			time.Sleep(time.Second)
		}
		return ok, state
	}))
}

// run returns the output of a command that must succeed.
func (s *site) run(program string, args ...string) string {
	s.Helper()
	out, err := stage.Output(stage.Command(s.ctx(), program, args...))
	if err != nil {
		s.Fatalf("%v: %v", args, err)
	}
	return strings.TrimSpace(out)
}

func (s *site) newDir() string {
	dir, err := os.MkdirTemp(s.dir, "")
	s.must(err)
	return dir
}

func (s *site) writeFile(path, text string) {
	s.must(os.MkdirAll(filepath.Dir(path), 0o700))
	s.must(os.WriteFile(path, []byte(text), 0o600))
}

// bucketSettings returns the lines of [backup] that name the bucket.
func (s *site) bucketSettings() string {
	b := s.bucket
	return fmt.Sprintf("s3 = %q\nendpoint = %q\nregion = %q\ncredentials_file = %q\n", b.Place, b.Endpoint, b.Region, b.CredentialsFile)
}

// recoverySettings returns all that a host is told after a disaster.
func (s *site) recoverySettings() string {
	return fmt.Sprintf("[backup]\n%sidentity_file = %q\n", s.bucketSettings(), s.keyFile)
}

// stored returns the sorted names of the bucket's objects that match a regular expression.
func (s *site) stored(pattern string) (names []string) {
	listed, err := s.objects.List(s.ctx(), "")
	s.must(err)
	match := regexp.MustCompile(pattern)
	for _, o := range listed {
		if match.MatchString(o.Name) {
			names = append(names, o.Name)
		}
	}
	slices.Sort(names)
	return names
}

func stamp(at time.Time) string { return at.UTC().Format(time.RFC3339) }
