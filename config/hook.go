package config

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// Hooks are the commands that are run when this node's role changes.
type Hooks struct {
	OnPromote Hook `toml:"on_promote"` // after mysqld has become writable
	OnDemote  Hook `toml:"on_demote"`  // after mysqld has stopped being writable
	// Timeout applies to each hook. Default 30 s.
	Timeout time.Duration `toml:"timeout"`
}

// Hook is a command: a list of arguments, or a string for /bin/sh -c.
type Hook []string

// UnmarshalTOML reads a hook that is written as a list of arguments or as one shell command.
func (h *Hook) UnmarshalTOML(value any) error {
	switch v := value.(type) {
	case string:
		if strings.TrimSpace(v) == "" {
			return fmt.Errorf("empty hook: remove it")
		}
		*h = Hook{"/bin/sh", "-c", v}
		return nil
	case []any:
		for _, word := range v {
			s, ok := word.(string)
			if !ok {
				return fmt.Errorf("%v in a hook is not a string: use a list of strings, or one string for /bin/sh", word)
			}
			*h = append(*h, s)
		}
		if len(*h) == 0 || (*h)[0] == "" {
			return fmt.Errorf("empty hook: remove it")
		}
		return nil
	}
	return fmt.Errorf("a hook is a list of strings, or one string for /bin/sh")
}

// checkProgram adds a problem if the program of a non-empty hook cannot be run.
func (h Hook) checkProgram(f *problems, key string) {
	if _, err := exec.LookPath(h[0]); err != nil {
		f.add(key, "%s cannot be run: %s", h[0], Cause(err))
	}
}

// vipHint explains how to fix a hook that manages a virtual IP.
const vipHint = "unlike a [[vip]], an address that a hook adds never expires, so it can stay on a host that is no longer the primary. " +
	"Remove the address commands from the hook (or its script): the address is managed by its [[vip]]; to notify other systems, use $HA_VIP. " +
	"If the hook manages a different address, write that address literally"

func (c *Config) checkHooks(f *problems) {
	for _, h := range []struct {
		key  string
		argv Hook
	}{{"hooks.on_promote", c.Hooks.OnPromote}, {"hooks.on_demote", c.Hooks.OnDemote}} {
		if len(h.argv) == 0 {
			continue
		}
		if c.Witness {
			f.add(h.key, "a witness is never promoted: remove this hook")
			continue
		}
		h.argv.checkProgram(f, h.key)
		text := h.argv.text()
		for _, a := range c.VIPAddresses() {
			if mentions(text, a.Addr) {
				f.add(h.key, "names %s, which ha adds and removes itself: %s", a.Addr, vipHint)
			}
		}
		if command := managesVIP(text); command != "" {
			f.add(h.key, "%q manages the addresses of $HA_VIP, which ha adds, announces and removes itself: %s", command, vipHint)
		}
	}
	if c.Hooks.Timeout < time.Second {
		f.add("hooks.timeout", "%s is too short: use something like \"30s\"", c.Hooks.Timeout)
	}
}

// mentions reports whether text contains the IP address addr, in any notation, as a whole word.
func mentions(text string, addr netip.Addr) bool {
	words := strings.FieldsFunc(text, func(r rune) bool {
		return !strings.ContainsRune("0123456789abcdefABCDEF.:", r)
	})
	return slices.ContainsFunc(words, func(w string) bool {
		for _, w := range []string{w, strings.Trim(w, ".:"), hostOf(w)} { // ignore trailing punctuation or a port
			if a, err := netip.ParseAddr(w); err == nil && a.Unmap() == addr {
				return true
			}
		}
		return false
	})
}
