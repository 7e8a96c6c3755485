package pack

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/backup/objects"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/xtra"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is a data directory and a store for its backups.
type fixture struct {
	*testing.T
	data  string
	store objects.Dir
	to    crypt.Recipients
	keys  crypt.IdentityFile
	rand  *rand.ChaCha8
}

func newFixture(t *testing.T, encrypted bool) *fixture {
	f := &fixture{T: t, data: t.TempDir(), store: objects.Dir(t.TempDir()), rand: rand.NewChaCha8([32]byte{})}
	if encrypted {
		private, public, err := crypt.NewIdentity()
		must(t, err)
		f.to, f.keys = crypt.Recipients{public}, crypt.IdentityFile(filepath.Join(t.TempDir(), "key"))
		must(t, os.WriteFile(string(f.keys), []byte(private+"\n"), 0o600))
	}
	return f
}

// write puts n random bytes at an offset of a data file.
func (f *fixture) write(name string, offset, n int64) {
	path := filepath.Join(f.data, name)
	must(f.T, os.MkdirAll(filepath.Dir(path), 0o750))
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	must(f.T, err)
	_, err = io.CopyN(io.NewOffsetWriter(file, offset), f.rand, n)
	must(f.T, errors.Join(err, file.Close()))
}

// take stores a backup, which is incremental if base is not "".
func (f *fixture) take(name, base string) *xtra.Packed {
	p, err := NewPacker(f.data, filepath.Join(f.TempDir(), "sums"), f.to)
	must(f.T, err)
	defer p.Close()
	var old *io.SectionReader
	if base != "" {
		blocks, err := objects.Read(f.Context(), f.store, base+"/"+BlocksName)
		must(f.T, err)
		old = io.NewSectionReader(bytes.NewReader(blocks), 0, int64(len(blocks)))
	}
	m := xtra.Manifest{Name: name, Packed: &xtra.Packed{Base: base, Recipients: f.to}}
	m.Packed.Files, m.Bytes = p.Size()
	m.Packed.Parts, _, err = p.Plan(f.Context(), old, func(int64) {})
	must(f.T, err)
	put := func(object string, data []byte) string {
		must(f.T, objects.Write(f.Context(), f.store, name+"/"+object, data))
		m.Packed.Stored += int64(len(data))
		return fmt.Sprintf("%x", sha256.Sum256(data))
	}
	sums := Sums{}
	for n, object := range Names(m.Packed) {
		var out bytes.Buffer
		switch n {
		case m.Packed.Parts:
			must(f.T, p.WriteContents(&out))
		case m.Packed.Parts + 1:
			must(f.T, p.WriteBlocks(&out))
		default:
			must(f.T, p.WritePart(f.Context(), &out, n))
		}
		sums[object] = put(object, out.Bytes())
	}
	m.Packed.SumsSHA256 = put(SumsName, sums.Text())
	must(f.T, xtra.WriteManifest(filepath.Join(string(f.store), name), m))
	return m.Packed
}

func (f *fixture) chain(name string) (Chain, error) {
	m, err := ReadManifest(f.Context(), f.store, name)
	if err != nil {
		return nil, err
	}
	return OpenChain(f.Context(), f.store, name, m)
}

func (f *fixture) restore(name string) (dir string, err error) {
	c, err := f.chain(name)
	if err != nil {
		return "", err
	}
	dir = f.TempDir()
	var done int64
	if err = c.Unpack(f.Context(), f.keys, dir, func(n int64) { done += n }); err == nil && done != c[0].Bytes {
		f.Errorf("progress reached %d of %d bytes", done, c[0].Bytes)
	}
	return dir, err
}

// contents returns the checksum of each file below dir, and "" for each directory.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if all[name] = ""; err == nil && !e.IsDir() {
			var data []byte
			data, err = os.ReadFile(filepath.Join(dir, name))
			all[name] = fmt.Sprintf("%x", sha256.Sum256(data))
		}
		return err
	}))
	return all
}

// Files are changed, extended, truncated, deleted and created again at random. Every backup restores the files of its time.
func TestEveryBackupOfAChainRestores(t *testing.T) {
	for seed := range uint64(6) {
		f, r := newFixture(t, seed%2 == 0), rand.New(rand.NewPCG(seed, 1))
		size := func() int64 { return r.Int64N(6)*BlockSize + r.Int64N(2)*r.Int64N(BlockSize) }
		want, base := map[string]map[string]string{}, ""
		for n := range 8 {
			for range r.IntN(7) {
				name := fmt.Sprintf("db%d/t%d.ibd", r.IntN(2), r.IntN(2))
				switch r.IntN(6) {
				case 0:
					must(t, os.RemoveAll(filepath.Join(f.data, name)))
				case 1:
					_ = os.Truncate(filepath.Join(f.data, name), size()) // the file may not exist
				default:
					f.write(name, size(), size())
				}
			}
			name := fmt.Sprint("b", n)
			f.take(name, base)
			want[name], base = contents(t, f.data), name
		}
		for name, files := range want {
			dir, err := f.restore(name)
			if err != nil || !maps.Equal(contents(t, dir), files) {
				t.Fatalf("seed %d: %s has other files than were backed up; error: %v", seed, name, err)
			}
		}
	}
}

func TestIncrementHasOnlyChangedBlocks(t *testing.T) {
	f := newFixture(t, true)
	f.write("t.ibd", 0, (partBlocks+100)*BlockSize)
	if full := f.take("full", ""); full.Parts != 2 {
		t.Errorf("the full backup has %d parts", full.Parts)
	}
	if same := f.take("same", "full"); same.Parts != 0 {
		t.Errorf("without changes there are %d parts", same.Parts)
	}
	for _, block := range []int64{0, partBlocks - 1, partBlocks, partBlocks + 99} {
		f.write("t.ibd", block*BlockSize+100, 1)
	}
	if changed := f.take("changed", "same"); changed.Stored > 6*BlockSize {
		t.Errorf("four changed blocks and the checksums take %d bytes", changed.Stored)
	}
	dir, err := f.restore("changed")
	if err != nil || !maps.Equal(contents(t, dir), contents(t, f.data)) {
		t.Errorf("the restored file differs; error: %v", err)
	}
}

func TestStandardToolsUnpackAFullBackup(t *testing.T) {
	for _, tool := range []string{"age", "zstd", "tar", "sha256sum"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	f, to := newFixture(t, true), t.TempDir()
	f.write("a/odd", 0, (partBlocks-3)*BlockSize-7) // the next file crosses into the second part
	f.write("b/"+strings.Repeat("längé@", 30)+".ibd", 0, 5*BlockSize+1)
	f.write("empty", 0, 0)
	must(t, os.Mkdir(filepath.Join(f.data, "#innodb_temp"), 0o750))
	f.take("full", "")
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c",
		`sha256sum -c SHA256SUMS; for p in part-*; do age -d -i "$1" "$p"; done | zstd -d | tar -x -C "$2"`, "-", string(f.keys), to)
	cmd.Dir = filepath.Join(string(f.store), "full")
	if out, err := cmd.CombinedOutput(); err != nil || !maps.Equal(contents(t, to), contents(t, f.data)) {
		t.Errorf("the unpacked files differ; error: %v\n%s", err, out)
	}
}

func TestDamageIsNamed(t *testing.T) {
	for _, encrypted := range []bool{true, false} {
		f := newFixture(t, encrypted)
		f.write("t.ibd", 0, 9*BlockSize)
		full := f.take("b0", "")
		f.write("t.ibd", 0, 1)
		middle := f.take("b1", "b0")
		f.write("t.ibd", BlockSize, 1)
		last := f.take("b2", "b1")
		for _, object := range []string{"b0/" + PartName(full, 0), "b1/" + PartName(middle, 0), "b1/" + SumsName, "b1/" + xtra.ManifestFile, "b2/" + BlocksName, "b2/" + ContentsName(last)} {
			path := filepath.Join(string(f.store), object)
			good, err := os.ReadFile(path)
			must(t, err)
			flipped := func(i int) []byte { return slices.Concat(good[:i], []byte{good[i] ^ 1}, good[i+1:]) }
			for how, data := range map[string][]byte{"flipped early": flipped(40), "flipped late": flipped(len(good) - 9), "truncated": good[:len(good)/2], "missing": nil} {
				if must(t, os.Remove(path)); data != nil {
					must(t, os.WriteFile(path, data, 0o600))
				}
				_, restoring := f.restore("b2")
				c, checking := f.chain("b2")
				if checking == nil {
					checking = c.CheckSums(t.Context(), func(int64) {})
				}
				for _, err := range []error{restoring, checking} {
					if d, ok := errors.AsType[*DamageError](err); !ok || d.Backup != filepath.Dir(object) || !strings.Contains(err.Error(), filepath.Base(object)) {
						t.Errorf("%s %s: %v", object, how, err)
					}
				}
				must(t, os.WriteFile(path, good, 0o600))
			}
		}
	}
}

// A base that was replaced by another intact backup has valid checksums, but not the blocks that are needed.
func TestWrongBaseIsDetected(t *testing.T) {
	f := newFixture(t, false)
	f.write("t.ibd", 0, 3*BlockSize)
	f.take("b0", "")
	f.take("b1", "b0")
	must(t, os.RemoveAll(filepath.Join(string(f.store), "b0")))
	f.write("t.ibd", BlockSize, 1)
	f.take("b0", "")
	if _, err := f.restore("b1"); !errors.Is(err, xtra.ErrDiffers) {
		t.Errorf("the restore ended with %v", err)
	}
}

func TestWrongKeyWritesNothing(t *testing.T) {
	f := newFixture(t, true)
	f.write("t.ibd", 0, 1)
	f.take("b0", "")
	f.keys = newFixture(t, true).keys
	if dir, err := f.restore("b0"); coded.CodeOf(err) != coded.CodeBackupKey || len(contents(t, dir)) != 1 {
		t.Errorf("the restore ended with %v", err)
	}
}

func TestReplacedBaseIsFoundWithoutTheKey(t *testing.T) {
	f := newFixture(t, true)
	f.write("t.ibd", 0, 100)
	base := f.take("full", "")
	m := xtra.Manifest{Packed: f.take("increment", "full")}
	m.Packed.BaseSums = base.SumsSHA256
	_, err := OpenChain(t.Context(), f.store, "increment", m)
	must(t, err)
	must(t, os.RemoveAll(filepath.Join(string(f.store), "full")))
	f.write("t.ibd", 0, 100)
	f.take("full", "")
	_, err = OpenChain(t.Context(), f.store, "increment", m)
	if damage, ok := errors.AsType[*DamageError](err); !ok || damage.Backup != "increment" {
		t.Errorf("got %v, want damage of the increment", err)
	}
}
