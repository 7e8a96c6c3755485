package config

import (
	"slices"
	"strconv"
	"time"
)

// Address configures an address outside this host, such as a cloud IP, a route or a DNS name. The
// agent runs the operator's commands to point the address at the primary.
type Address struct {
	// Name identifies the address in messages. The default is its number among the [[address]] tables.
	Name string `toml:"name"`
	// Command points the address at this host. Check exits with 0 if the address points here.
	// Release removes it from a host that is no longer the primary.
	Command Hook `toml:"command"`
	Check   Hook `toml:"check"`
	Release Hook `toml:"release"`
	// Required keeps a new primary read-only until the address points at that primary.
	Required bool `toml:"required"`
	// Timeout applies to each command. Default 5 s.
	Timeout time.Duration `toml:"timeout"`
	// Retries is the number of immediate retries of a failed command. Default 2.
	Retries *int `toml:"retries"`
	// CheckEvery is how often the primary's agent runs the Check command. Default 10 s.
	CheckEvery time.Duration `toml:"check_every"`
}

const (
	// maxRequired is the longest time that a promotion waits for a required address.
	maxRequired = 8 * time.Second
	maxRetries  = 100
)

func (c *Config) setAddressDefaults() {
	c.Addresses = slices.Clone(c.Addresses) // do not modify the caller's slice
	for i := range c.Addresses {
		a := &c.Addresses[i]
		setDefault(&a.Name, strconv.Itoa(i+1))
		a.Timeout, a.CheckEvery = inSeconds(a.Timeout), inSeconds(a.CheckEvery)
		setDefault(&a.Timeout, 5*time.Second)
		setDefault(&a.CheckEvery, 10*time.Second)
		retries := 2
		setDefault(&a.Retries, &retries)
	}
}

func (c *Config) checkAddresses(f *problems) {
	if c.Witness && len(c.Addresses) > 0 {
		f.add("address", "a witness has no mysqld to point an address at: remove the [[address]] tables")
		return
	}
	seen := make(map[string]bool)
	for _, a := range c.Addresses {
		if seen[a.Name] {
			f.add("address.name", "%q appears twice: rename or remove one", a.Name)
		}
		seen[a.Name] = true
		if len(a.Command) == 0 {
			f.add("address.command", "missing for address %s: name the command that points it at this host", a.Name)
		}
		c.checkAddressCommand(f, "address.command", a.Command)
		c.checkAddressCommand(f, "address.check", a.Check)
		c.checkAddressCommand(f, "address.release", a.Release)
		switch {
		case a.Timeout < time.Second:
			f.add("address.timeout", "%s is too short: use something like \"5s\"", a.Timeout)
		case a.Required && a.Timeout > maxRequired:
			f.add("address.timeout", "%s is too long for a required address: a promotion waits at most %s", a.Timeout, maxRequired)
		}
		if *a.Retries < 0 || *a.Retries > maxRetries {
			f.add("address.retries", "%d is out of range: use 0 to %d", *a.Retries, maxRetries)
		}
		if a.CheckEvery < time.Second {
			f.add("address.check_every", "%s is too short: use something like \"10s\"", a.CheckEvery)
		}
	}
}

func (c *Config) checkAddressCommand(f *problems, key string, argv Hook) {
	if len(argv) == 0 {
		return
	}
	argv.checkProgram(f, key)
	for _, v := range c.VIPAddresses() {
		if mentions(argv.text(), v.Addr) {
			f.add(key, "names %s, which is a [[vip]] too: manage the address either as a [[vip]] or as an [[address]]", v.Addr)
		}
	}
}
