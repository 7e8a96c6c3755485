package config

import (
	"os/exec"
	"slices"
	"strconv"
	"time"
)

// Address is one that commands move to the primary: in a cloud, on a router or in DNS.
type Address struct {
	// Name is what people call it. Default: its number in the file.
	Name string `toml:"name"`
	// Command leads it here, wherever it is. Check exits with 0 where it leads here. Release takes
	// it away from a host that is not the primary any more.
	Command Hook `toml:"command"`
	Check   Hook `toml:"check"`
	Release Hook `toml:"release"`
	// Required: no server opens for writes before the address leads to it.
	Required bool `toml:"required"`
	// Timeout bounds each command. Default 5 s.
	Timeout time.Duration `toml:"timeout"`
	// Retries is how often a command that fails is run again at once. Default 2.
	Retries *int `toml:"retries"`
	// CheckEvery is the time between two checks on the primary. Default 10 s.
	CheckEvery time.Duration `toml:"check_every"`
}

const (
	// maxRequired is how long a promotion waits at the longest.
	maxRequired = 8 * time.Second
	maxRetries  = 100
)

func (c *Config) setAddressDefaults() {
	c.Addresses = slices.Clone(c.Addresses) // the caller's stay as they are
	for i := range c.Addresses {
		a := &c.Addresses[i]
		setDefault(&a.Name, strconv.Itoa(i+1))
		a.Timeout, a.CheckEvery = inSeconds(a.Timeout), inSeconds(a.CheckEvery)
		if a.Timeout == 0 {
			a.Timeout = 5 * time.Second
		}
		if a.CheckEvery == 0 {
			a.CheckEvery = 10 * time.Second
		}
		if a.Retries == nil {
			a.Retries = new(int)
			*a.Retries = 2
		}
	}
}

func (c *Config) checkAddresses(f *faults) {
	if c.Witness && len(c.Addresses) > 0 {
		f.add("address", "a witness has no mysqld that an address could lead to: remove it")
		return
	}
	seen := make(map[string]bool)
	for _, a := range c.Addresses {
		if seen[a.Name] {
			f.add("address.name", "%q is there twice: rename or remove one", a.Name)
		}
		seen[a.Name] = true
		if len(a.Command) == 0 {
			f.add("address.command", "missing for address %s: name the command that leads it to this host", a.Name)
		}
		c.checkAddressCommand(f, "address.command", a.Command)
		c.checkAddressCommand(f, "address.check", a.Check)
		c.checkAddressCommand(f, "address.release", a.Release)
		switch {
		case a.Timeout < time.Second:
			f.add("address.timeout", "%s is too short: use something like \"5s\"", a.Timeout)
		case a.Required && a.Timeout > maxRequired:
			f.add("address.timeout", "%s is too long for a required address: a promotion waits %s at the longest", a.Timeout, maxRequired)
		}
		if *a.Retries < 0 || *a.Retries > maxRetries {
			f.add("address.retries", "%d is out of range: use 0 to %d", *a.Retries, maxRetries)
		}
		if a.CheckEvery < time.Second {
			f.add("address.check_every", "%s is too short: use something like \"10s\"", a.CheckEvery)
		}
	}
}

func (c *Config) checkAddressCommand(f *faults, key string, argv Hook) {
	if len(argv) == 0 {
		return
	}
	if _, err := exec.LookPath(argv[0]); err != nil {
		f.add(key, "%s cannot be run: %s", argv[0], cause(err))
	}
	for _, v := range c.VIPAddresses() {
		if mentions(argv.text(), v.Addr) {
			f.add(key, "names %s, which is a [[vip]]: keep one of the two", v.Addr)
		}
	}
}
