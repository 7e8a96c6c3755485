package config

// OnlyJoins reports whether this host may only join an existing cluster. A join list alone
// does not imply that: with bootstrap_expect, the bootstrapping host has one too.
func (c *Config) OnlyJoins() bool { return len(c.Join) > 0 && !c.Found }
