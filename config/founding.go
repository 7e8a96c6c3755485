package config

// OnlyJoins reports whether this host's data are meant for a cluster that exists. With
// bootstrap_expect the host that is told to found has a join list too.
func (c *Config) OnlyJoins() bool { return len(c.Join) > 0 && !c.Found }
