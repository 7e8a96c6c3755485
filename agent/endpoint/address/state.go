package address

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"ha/config"
	"ha/internal/statefile"
)

// state lists the addresses that were moved to this node and not released. It is saved to a file to survive restarts.
type state struct {
	path string
	log  *slog.Logger

	mu    sync.Mutex
	taken map[string]taken
}

type taken struct {
	Epoch uint64 `json:"epoch"`
	Here  bool   `json:"here"` // false while a move or release is unfinished
	// By is the hash of the command that moved the address. If the configured command changes, the move is repeated.
	By string `json:"by,omitempty"`
}

func hashOf(command []string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(command, "\x00"))))
}

// readState loads the state file. If the file is unreadable, the state is empty and the addresses are moved again.
func readState(path string, log *slog.Logger) *state {
	saved, _, err := statefile.ReadJSON[map[string]taken](statefile.Addresses.At(path))
	s := &state{path: path, log: log, taken: saved}
	if err != nil {
		log.Warn("cannot read the address state", "err", err)
	}
	if s.taken == nil {
		s.taken = make(map[string]taken)
	}
	return s
}

// has reports whether the address was moved here in epoch by the configured command.
func (s *state) has(a *config.Address, epoch uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.taken[a.Name]
	return t.Here && t.Epoch == epoch && t.By == hashOf(a.Command)
}

// of returns the epoch in which this node last moved, or began to move, the named address to itself.
func (s *state) of(name string) (epoch uint64, was bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, was := s.taken[name]
	return t.Epoch, was
}

func (s *state) set(a *config.Address, epoch uint64, here bool) {
	s.change(func() { s.taken[a.Name] = taken{epoch, here, hashOf(a.Command)} })
}

func (s *state) drop(name string) { s.change(func() { delete(s.taken, name) }) }

// change calls apply under the lock and saves the state. If saving fails, a restarted agent may repeat commands.
func (s *state) change(apply func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apply()
	if err := statefile.Addresses.At(s.path).WriteJSON(s.taken); err != nil {
		s.log.Warn("cannot save the address state", "err", err)
	}
}
