package router

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/config"
	"ha/internal/coded"
)

// Defaults of [Options].
const (
	DefaultPort           = 6446
	DefaultListen         = "127.0.0.1:6446"
	DefaultMaxLag         = 10 * time.Second
	DefaultWait           = 10 * time.Second
	DefaultStopTimeout    = 10 * time.Second
	DefaultMaxConnections = 20000
)

const (
	minPacket, maxPacket = 1 << 10, 1 << 30 // the range of max_allowed_packet
	maxSocketPath        = 107
)

// Options configure [Run]. Each field is a flag of `ha router`, and errors name those flags.
type Options struct {
	Name           string // default: the host name
	Agents         []string
	CredentialFile string
	StateDir       string // if empty, the router remembers nothing between runs

	// An address is host:port, or the path of a Unix socket if it contains a slash.
	Listen      []string
	ReadListen  []string
	HTTP        string
	AllowRemote bool

	MaxLag       time.Duration
	ReadFallback bool
	Wait         time.Duration
	StopTimeout  time.Duration
	// MaxConnections defaults to [DefaultMaxConnections], or to less if the open-file limit is too low for that.
	MaxConnections int
	MaxPacket      int64
	Threads        int // default: half the cores

	HideCrashes, ResolveCommits bool

	ServerTLS       bool
	TLSCert, TLSKey string
}

func (o *Options) validate() error {
	return cmp.Or(o.checkCluster(), o.checkListeners(), o.checkLimits())
}

func (o *Options) checkCluster() error {
	if len(o.Agents) == 0 {
		return coded.Usage("--agent is missing").WithHint("Give the address of any agent of the cluster, such as --agent 10.0.0.1.")
	}
	for _, agent := range o.Agents {
		if host, ok := hostOf(config.WithPort(agent, config.DefaultPort)); !ok || host == "" {
			return coded.Usage("--agent: %q is not an address", agent).WithHint("Use HOST or HOST:PORT.")
		}
	}
	if o.CredentialFile == "" {
		return coded.Usage("--credential-file is missing").
			WithHint("Run `ha router credential` on a host of the cluster, and save its output in a file on this host.")
	}
	return nil
}

func (o *Options) checkListeners() error {
	if len(o.Listen) == 0 {
		return coded.Usage("--listen is empty").WithHint("Give an address such as %s.", DefaultListen)
	}
	if o.ReadFallback && len(o.ReadListen) == 0 {
		return coded.Usage("--read-fallback needs a read port").WithHint("Add --read-listen 127.0.0.1:6447.")
	}
	var seen []string
	for _, e := range o.endpoints() {
		if err := checkAddress(e.flag, e.address, o.AllowRemote); err != nil {
			return err
		}
		if slices.Contains(seen, e.address) {
			return coded.Usage("%s: %s is given twice", e.flag, e.address).WithHint("Give each listener its own address.")
		}
		seen = append(seen, e.address)
	}
	return nil
}

func checkAddress(flag, address string, allowRemote bool) error {
	if isSocket(address) {
		if len(address) > maxSocketPath {
			return coded.Usage("%s: the path %s is too long for a Unix socket", flag, address).WithHint("Use at most %d bytes.", maxSocketPath)
		}
		return nil
	}
	host, ok := hostOf(address)
	if !ok {
		return coded.Usage("%s: %q is not an address", flag, address).
			WithHint("Use HOST:PORT, such as %s, or the path of a Unix socket, such as ./mysql.sock.", DefaultListen)
	}
	if ip, _ := netip.ParseAddr(host); allowRemote || ip.IsLoopback() || host == "localhost" {
		return nil
	}
	risk := "MySQL would see every client as coming from this host"
	if flag == httpFlag {
		risk = "The metrics need no password"
	}
	return coded.Usage("%s: %s is not a loopback address", flag, address).
		WithHint("%s. Use 127.0.0.1, or add --allow-remote if only trusted hosts can reach the address.", risk)
}

// hostOf returns the host of a valid host:port.
func hostOf(address string) (host string, ok bool) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return host, err == nil && n > 0 && !strings.ContainsAny(host, "/ ")
}

func (o *Options) checkLimits() error {
	const hint = "Use a time such as 10s."
	switch {
	case o.Wait <= 0:
		return coded.Usage("--wait: %s is not positive", o.Wait).WithHint(hint)
	case o.MaxLag <= 0:
		return coded.Usage("--max-lag: %s is not positive", o.MaxLag).WithHint(hint)
	case o.StopTimeout < 0:
		return coded.Usage("--stop-timeout: %s is negative", o.StopTimeout).WithHint(hint)
	case o.MaxPacket < minPacket || o.MaxPacket > maxPacket:
		return coded.Usage("--max-packet: %d bytes is out of range", o.MaxPacket).WithHint("Use 1KiB to 1GiB, as for max_allowed_packet.")
	}
	return nil
}
