// Package gossip wraps memberlist to track which agents exist, their metadata, and which seem alive.
// All of it is only a hint: a peer reported dead may be unreachable from this host alone, so no
// important decision may depend on it.
//
// Start at gossip.go. The cluster's members are recorded in raftfsm, which also detects a failed primary.
package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Config configures [Start]. All fields are required unless noted.
type Config struct {
	// Meta is this agent's metadata. Meta.ID identifies the agent to its peers, and is never reused.
	Meta Meta
	// Advertise is the TCP and UDP address at which peers reach this agent. If it is not set, the host
	// name in Meta.Addr is resolved in the background. Detection by interface could pick a virtual IP.
	Advertise netip.AddrPort
	// Packets sends and receives the UDP packets. It stays open after [Gossip.Stop].
	Packets net.PacketConn
	// Streams accepts connections from peers. [Gossip.Stop] closes it.
	Streams net.Listener
	// Dial opens a stream to a peer (host:port).
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Key encrypts packets and streams (AES-256, 32 bytes). Further keys may be appended; they are
	// used only to decrypt. Peers with any other key are ignored.
	Key []byte
	// Seeds returns the addresses (host:port) of the configured seeds and the Raft members. It is called
	// once a second, and any of those agents that is not a live peer is contacted. This is needed because
	// memberlist does not reconnect by itself after a network partition. May be nil.
	Seeds func() []string
	// Logger logs changes in the state of peers at level info, and problems at level warn. May be nil.
	Logger *slog.Logger
	// Lookup resolves host names. May be nil.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

const keySize = 32

// label is added to every memberlist message, so that the agent can ignore messages from other programs.
const label = "ha"

// streamTimeout is the timeout of each TCP exchange with a peer.
const streamTimeout = 2 * time.Second

// memberlistConfig returns settings that detect a dead peer in about 4 s instead of the default 6 s.
// Faster settings would cost idle agents CPU time for no gain, because failover does not wait for gossip.
func (c Config) memberlistConfig(at netip.AddrPort) *memberlist.Config {
	mc := memberlist.DefaultLANConfig()
	mc.Name = c.Meta.ID
	mc.Label = label
	mc.AdvertiseAddr = at.Addr().String()
	mc.AdvertisePort = int(at.Port())
	mc.BindPort = mc.AdvertisePort
	mc.TCPTimeout = streamTimeout
	mc.ProbeInterval = time.Second
	mc.ProbeTimeout = 500 * time.Millisecond
	mc.SuspicionMult = 2
	mc.SuspicionMaxTimeoutMult = 2
	mc.AwarenessMaxMultiplier = 2
	mc.GossipInterval = 500 * time.Millisecond
	mc.PushPullInterval = 30 * time.Second
	mc.DeadNodeReclaimTime = time.Second // a host may return with another address
	mc.EnableCompression = false         // the messages are small
	mc.Logger = log.New(&logWriter{to: c.Logger}, "", 0)
	return mc
}

// Gossip is one agent's view of its peers. Its methods may be used from any goroutine.
type Gossip struct {
	cfg      Config
	session  atomic.Pointer[session] // nil until this agent's address is known
	keys     *memberlist.Keyring
	tr       *transport
	conflict chan string
	searches atomic.Bool // see SetSearching

	ctx      context.Context // ends with Stop
	cancel   context.CancelFunc
	stopOnce sync.Once
	wg       sync.WaitGroup

	update sync.Mutex // serializes SetMeta and changes of the session

	mu         sync.Mutex
	meta       Meta
	peers      map[string]*peer // by ID
	duplicates map[netip.AddrPort]time.Time
}

// Start starts listening for peers, and joins the seed agents in the background.
func Start(cfg Config) (*Gossip, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Lookup == nil {
		cfg.Lookup = net.DefaultResolver.LookupNetIP
	}
	if err := cfg.Meta.Validate(); err != nil {
		return nil, err
	}
	keys, err := splitKeys(cfg.Key)
	if err != nil {
		return nil, err
	}
	if !cfg.Advertise.IsValid() && cfg.Meta.Addr == "" {
		return nil, errors.New("gossip: no address to advertise")
	}
	keyring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, fmt.Errorf("gossip key: %w", err)
	}

	g := &Gossip{
		cfg:        cfg,
		keys:       keyring,
		conflict:   make(chan string, 1),
		meta:       cfg.Meta,
		peers:      map[string]*peer{},
		duplicates: map[netip.AddrPort]time.Time{},
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.tr = startTransport(g.ctx, cfg)
	if !cfg.Advertise.IsValid() {
		g.wg.Go(g.followName)
	} else if err := g.advertise(unmap(cfg.Advertise)); err != nil {
		return nil, errors.Join(err, g.Stop())
	}
	g.wg.Go(g.rejoin)
	return g, nil
}

// splitKeys splits concatenated keys. The first encrypts; the others only decrypt.
func splitKeys(key []byte) ([][]byte, error) {
	if len(key) == 0 || len(key)%keySize != 0 {
		return nil, fmt.Errorf("gossip key: %d bytes instead of %d", len(key), keySize)
	}
	return slices.Collect(slices.Chunk(key, keySize)), nil
}

// UseKey replaces the encryption keys. key has the same format as [Config].Key.
func (g *Gossip) UseKey(key []byte) error {
	keys, err := splitKeys(key)
	if err != nil {
		return err
	}
	for _, k := range keys {
		err = errors.Join(err, g.keys.AddKey(k))
	}
	if err = errors.Join(err, g.keys.UseKey(keys[0])); err != nil {
		return fmt.Errorf("gossip key: %w", err)
	}
	for _, old := range slices.Clone(g.keys.GetKeys()) {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, old) }) {
			err = errors.Join(err, g.keys.RemoveKey(old))
		}
	}
	return err
}

// SetMeta changes this agent's metadata, except its ID. An invalid Meta changes nothing. Peers
// receive the change within half a second.
func (g *Gossip) SetMeta(m Meta) error {
	if err := m.Validate(); err != nil {
		return err
	}
	if m.ID != g.cfg.Meta.ID {
		return fmt.Errorf("%w: cannot change the node id from %s to %s", ErrMeta, g.cfg.Meta.ID, m.ID)
	}
	g.update.Lock()
	defer g.update.Unlock()
	g.mu.Lock()
	same := g.meta == m
	g.meta = m
	g.mu.Unlock()
	if s := g.session.Load(); s != nil && !same && g.ctx.Err() == nil {
		_ = s.list.UpdateNode(time.Millisecond) // an error only means that the update is not sent yet
	}
	return nil
}

// Stop ends gossip without notifying the peers, so they see this agent as dead. It may be called more than once.
func (g *Gossip) Stop() error {
	var err error
	g.stopOnce.Do(func() {
		g.cancel()
		g.wg.Wait()
		err = g.tr.Shutdown()
		if s := g.session.Load(); s != nil {
			err = errors.Join(err, s.list.Shutdown())
		}
	})
	return err
}

func unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
