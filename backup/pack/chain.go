package pack

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"ha/backup/objects"
	"ha/internal/coded"
	"ha/xtra"
)

// DamageError reports a missing or damaged piece of a chain. It matches xtra.ErrDiffers or xtra.ErrIncomplete.
type DamageError struct {
	Backup string // the name of the backup that the piece belongs to
	Err    error
}

func (e *DamageError) Error() string { return e.Err.Error() }
func (e *DamageError) Unwrap() error { return e.Err }

// Member is one backup of a chain.
type Member struct {
	xtra.Manifest
	// Dir is the backup's name in the store. It differs from Name if an operator has renamed the backup.
	Dir     string
	objects objects.Store
	sums    Sums
}

// Chain is a packed backup, followed by its base, the base of that, and so on, down to a full backup.
type Chain []*Member

// ReadManifest reads the manifest of the named backup, which may be packed or not.
func ReadManifest(ctx context.Context, store objects.Store, name string) (xtra.Manifest, error) {
	text, err := objects.Read(ctx, objects.Sub(store, name), xtra.ManifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return xtra.Manifest{}, &DamageError{name, fmt.Errorf("%w: it has no %s", xtra.ErrIncomplete, xtra.ManifestFile)}
	}
	if err != nil {
		return xtra.Manifest{}, err
	}
	m, err := xtra.DecodeManifest(text)
	if err != nil && !errors.Is(err, xtra.ErrNewerFormat) {
		return m, &DamageError{name, fmt.Errorf("%w: %w", xtra.ErrIncomplete, err)}
	}
	return m, err
}

// OpenChain reads the manifests of the backups that the backup with the given name and manifest needs.
func OpenChain(ctx context.Context, store objects.Store, name string, m xtra.Manifest) (c Chain, err error) {
	for {
		c = append(c, NewMember(store, name, m))
		increment, base := m.Packed, m.Packed.Base
		if base == "" {
			return c, nil
		}
		m, err = ReadManifest(ctx, store, base)
		if err == nil && (!increment.BuildsOn(m.Packed) || slices.ContainsFunc(c, func(b *Member) bool { return b.Dir == base })) {
			err = &DamageError{name, fmt.Errorf("it %w from the backup that had this name", xtra.ErrDiffers)}
		}
		if err != nil {
			return nil, fmt.Errorf("it needs the backup %s, which is missing or damaged: %w", base, err)
		}
		name = base
	}
}

// Stored returns the size of all objects of the chain.
func (c Chain) Stored() (bytes int64) {
	for _, b := range c {
		bytes += b.Packed.Stored
	}
	return bytes
}

// CheckSums compares every object of the chain with its checksum. It needs no private key.
// progress receives the size of each object, from several goroutines.
func (c Chain) CheckSums(ctx context.Context, progress func(n int64)) error {
	return c.each(ctx, Names, func(ctx context.Context, b *Member, name string) error {
		return b.Read(ctx, name, func(r io.Reader) error {
			n, err := io.Copy(io.Discard, r)
			progress(n)
			return err
		})
	})
}

// each calls do concurrently for the objects of each backup that names selects.
func (c Chain) each(ctx context.Context, names func(*xtra.Packed) []string, do func(context.Context, *Member, string) error) error {
	for _, b := range c {
		if err := b.LoadSums(ctx); err != nil {
			return err
		}
	}
	type object struct {
		of   *Member
		name string
	}
	var all []object
	for _, b := range c {
		for _, name := range names(b.Packed) {
			all = append(all, object{b, name})
		}
	}
	return InParallel(ctx, all, func(ctx context.Context, o object) error { return do(ctx, o.of, o.name) })
}

// NewMember returns the packed backup with the given name and manifest, without its base.
func NewMember(store objects.Store, name string, m xtra.Manifest) *Member {
	return &Member{Manifest: m, Dir: name, objects: objects.Sub(store, name)}
}

// LoadSums reads SHA256SUMS. It must be called before Read.
func (b *Member) LoadSums(ctx context.Context) error {
	if b.sums != nil {
		return nil
	}
	var text []byte
	err := b.readChecked(ctx, SumsName, b.Packed.SumsSHA256, func(r io.Reader) (err error) {
		text, err = io.ReadAll(r)
		return err
	})
	if err == nil {
		b.sums = parseSums(text)
		b.sums[SumsName] = b.Packed.SumsSHA256
	}
	return err
}

// Objects lists the backup's objects, except the manifest, with their present sizes and expected checksums.
func (b *Member) Objects(ctx context.Context) (files []xtra.File, err error) {
	if err := b.LoadSums(ctx); err != nil {
		return nil, err
	}
	there, err := b.objects.List(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, o := range there {
		if sum, ok := b.sums[o.Name]; ok {
			files = append(files, xtra.File{Path: o.Name, Size: o.Size, SHA256: sum})
		}
	}
	if len(files) != len(b.sums) {
		return nil, b.damaged(SumsName, "a file that it lists is missing")
	}
	return files, nil
}

// Read passes an object to use, and then compares it with its checksum. If the object is damaged,
// Read reports that instead of the error of use, which may be misleading.
func (b *Member) Read(ctx context.Context, name string, use func(io.Reader) error) error {
	return b.readChecked(ctx, name, b.sums[name], use)
}

func (b *Member) readChecked(ctx context.Context, name, want string, use func(io.Reader) error) error {
	in, err := b.objects.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return b.damaged(name, "it is missing")
	}
	if err != nil {
		return err
	}
	defer in.Close()
	sum := sha256.New()
	source := &firstError{r: io.TeeReader(in, sum)}
	r := bufio.NewReaderSize(source, 64<<10)
	err = use(r)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if _, _ = io.Copy(io.Discard, r); source.err != nil {
		return coded.Failed("read %s/%s: %w", b.Dir, name, source.err)
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != want {
		return b.damaged(name, "its SHA-256 is "+got+", not "+want)
	}
	return err
}

func (b *Member) damaged(name, why string) error {
	return &DamageError{b.Dir, fmt.Errorf("%s/%s %w: %s", b.Dir, name, xtra.ErrDiffers, why)}
}

// firstError remembers that reading has failed, so that a network error is not taken for damage.
type firstError struct {
	r   io.Reader
	err error
}

func (f *firstError) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	n, err := f.r.Read(p)
	if err != io.EOF { // a wrapped EOF is a failure
		f.err = err
	}
	return n, err
}
