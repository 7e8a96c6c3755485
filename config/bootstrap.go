package config

// OnlyJoins reports whether this host is configured to join an existing cluster: it has a join
// list, and --found was not given.
func (c *Config) OnlyJoins() bool { return len(c.Join) > 0 && !c.Found }
