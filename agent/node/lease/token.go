package lease

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/internal/platform"
	"ha/internal/statefile"
	"ha/raftfsm"
)

// Role is the role that the node was last ordered to take.
type Role string

// The roles that a node can have. The agent restarts a former primary's mysqld only on the coordinator's order.
const (
	RoleNone    Role = "none"
	RoleReplica Role = "replica"
	RolePrimary Role = "primary"
)

// Stored is the persistent record of the orders that the agent has accepted.
type Stored struct {
	Token raftfsm.Token `json:"token"`
	// Digest is a hash of the order. An order with the same token but another hash is rejected as stale.
	Digest string `json:"digest,omitempty"`
	Role   Role   `json:"role"`
	// PrimaryEpoch is the epoch in which this node was promoted. It is set only while Role is RolePrimary.
	PrimaryEpoch uint64 `json:"reign,omitempty"`
	// LogSource is the UUID of the source for which a witness has last removed the leftovers from its log.
	LogSource string `json:"log_source,omitempty"`
}

// Verdict is the result of checking an order's token.
type Verdict int

// The results of checking an order's token.
const (
	Stale    Verdict = iota // the order is outdated and must not run
	Fresh                   // the token is newer than the previous token, and has been stored
	Repeated                // a retry of the stored order
)

// ErrTokenFile means that both copies of the token in the token file are damaged. No order may run then, because
// the agent could not recognize a stale order.
var ErrTokenFile = errors.New("token file damaged")

// The token file has two slots. Each fills its own disk block, so that a torn write damages only one of them.
const (
	SlotSize  = 4096
	slotMagic = "HATOKEN1"
	slotHead  = len(slotMagic) + 8 + 4 + 4 // magic, sequence, length, checksum
)

// File is the storage for the tokens. Tests replace it to inject faults.
type File interface {
	io.ReaderAt
	io.WriterAt
	Datasync() error
	Close() error
}

type osTokenFile struct{ *os.File }

// Datasync calls fdatasync. It holds a reference to the file descriptor, so that a concurrent Close is safe.
func (f osTokenFile) Datasync() error { return fsutil.SyncWith(f.File, f.fdatasync) }

func (f osTokenFile) fdatasync() error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var synced error
	err = raw.Control(func(fd uintptr) {
		for synced = unix.EINTR; errors.Is(synced, unix.EINTR); {
			synced = platform.Fdatasync(int(fd))
		}
	})
	return errors.Join(err, synced)
}

// Tokens durably stores the token of the last accepted order (rule R7 in docs/design/safety.md). The file has two slots,
// and each write goes to the older slot. The file is preallocated, so that orders still run on a full disk.
type Tokens struct {
	// writing is held while the file is written. mu is not held then, so that a hung disk blocks
	// neither reports nor fencing.
	writing sync.Mutex
	file    File
	seq     uint64

	mu  sync.Mutex
	now Stored
}

// TokenFile is the name of the token file.
var TokenFile = statefile.Token.Name

// OpenTokens opens the token file in dir, or creates it for a new node.
func OpenTokens(dir string) (*Tokens, error) {
	path := filepath.Join(dir, TokenFile)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		if err := createTokenFile(path); err != nil {
			return nil, fmt.Errorf("create token file: %w", err)
		}
		f, err = os.OpenFile(path, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("open token file: %w", err)
	}
	t, err := loadTokens(osTokenFile{f})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return t, nil
}

// createTokenFile creates the token file atomically, because a crash must not leave a file without a valid token.
func createTokenFile(path string) error {
	file := make([]byte, 2*SlotSize)
	copy(file, encodeSlot(1, Stored{Role: RoleNone}))
	return statefile.Token.At(path).Write(file)
}

func loadTokens(f File) (*Tokens, error) {
	t := &Tokens{file: f}
	buf := make([]byte, SlotSize)
	for i := range int64(2) {
		if _, err := f.ReadAt(buf, i*SlotSize); err != nil {
			continue // the file is truncated, so use the other slot
		}
		if seq, s, ok := decodeSlot(buf); ok && seq > t.seq {
			t.seq = seq
			t.now = s
		}
	}
	if t.seq == 0 {
		return nil, ErrTokenFile
	}
	return t, nil
}

// Close closes the file.
func (t *Tokens) Close() error { return t.file.Close() }

// Now returns the stored token and role.
func (t *Tokens) Now() Stored {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.now
}

// Accept checks an order's token, and syncs a new token to disk before it returns. For a promote order it also
// stores RolePrimary, because the server may become writable as soon as the order runs. After an error the
// order must not run.
func (t *Tokens) Accept(o raftfsm.Order) (Verdict, error) {
	digest, err := digestOf(o)
	if err != nil {
		return Stale, err
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	next := t.Now()
	switch o.Token.Compare(next.Token) {
	case -1:
		return Stale, nil
	case 0:
		if digest != next.Digest {
			return Stale, nil
		}
		return Repeated, nil
	}
	next.Token = o.Token
	next.Digest = digest
	if o.Op == raftfsm.OpPromote {
		next.Role = RolePrimary
		next.PrimaryEpoch = o.Token.Epoch
	}
	if err := t.write(next); err != nil {
		return Stale, err
	}
	return Fresh, nil
}

// SetRole stores the node's new role. It does nothing unless by is still the token of the last accepted order.
func (t *Tokens) SetRole(by raftfsm.Token, role Role) error {
	t.writing.Lock()
	defer t.writing.Unlock()
	next := t.Now()
	if next.Token != by || next.Role == role {
		return nil
	}
	next.Role = role
	next.PrimaryEpoch = 0
	return t.write(next)
}

// SetLogSource stores the source from which a witness's log gets all further transactions.
func (t *Tokens) SetLogSource(uuid string) error {
	t.writing.Lock()
	defer t.writing.Unlock()
	next := t.Now()
	if next.LogSource == uuid {
		return nil
	}
	next.LogSource = uuid
	return t.write(next)
}

// write saves s in the older of the token file's two slots. After a failure the next write uses the same slot
// again, so the other slot always stays valid.
func (t *Tokens) write(s Stored) error {
	seq := t.seq + 1
	// Odd sequence numbers go to the first slot of the file, and even ones to the second.
	at := int64((seq+1)%2) * SlotSize
	if _, err := t.file.WriteAt(encodeSlot(seq, s), at); err != nil {
		return fmt.Errorf("cannot write the order's token to disk: %w", err)
	}
	if err := t.file.Datasync(); err != nil {
		return fmt.Errorf("cannot write the order's token to disk: %w", err)
	}
	t.seq = seq
	t.mu.Lock()
	t.now = s
	t.mu.Unlock()
	return nil
}

func digestOf(o raftfsm.Order) (string, error) {
	b, err := json.Marshal(o)
	if err != nil {
		return "", fmt.Errorf("compute the hash of the order: %w", err)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeSlot(seq uint64, s Stored) []byte {
	body, err := json.Marshal(s)
	if err != nil || slotHead+len(body) > SlotSize {
		panic(fmt.Sprintf("cannot encode a record of %d bytes for the token file: %v", len(body), err)) // plain data of bounded size
	}
	b := make([]byte, SlotSize)
	n := copy(b, slotMagic)
	binary.BigEndian.PutUint64(b[n:], seq)
	binary.BigEndian.PutUint32(b[n+8:], uint32(len(body)))
	copy(b[slotHead:], body)
	// The checksum field is zero while the checksum is computed.
	binary.BigEndian.PutUint32(b[n+12:], crc32.Checksum(b, castagnoli))
	return b
}

func decodeSlot(b []byte) (seq uint64, s Stored, ok bool) {
	n := len(slotMagic)
	if len(b) != SlotSize || string(b[:n]) != slotMagic {
		return 0, Stored{}, false
	}
	whole := append([]byte(nil), b...)
	clear(whole[n+12 : slotHead])
	length := binary.BigEndian.Uint32(b[n+8:])
	if crc32.Checksum(whole, castagnoli) != binary.BigEndian.Uint32(b[n+12:]) || int(length) > SlotSize-slotHead {
		return 0, Stored{}, false
	}
	if json.Unmarshal(b[slotHead:slotHead+int(length)], &s) != nil {
		return 0, Stored{}, false
	}
	return binary.BigEndian.Uint64(b[n:]), s, true
}

// WrapFile replaces the token file by what wrap returns. Tests use it to simulate a stalled disk.
func (t *Tokens) WrapFile(wrap func(File) File) {
	t.writing.Lock()
	defer t.writing.Unlock()
	t.file = wrap(t.file)
}
