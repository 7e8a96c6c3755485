package config

// Archive is where this node keeps binary logs for `ha restore`.
type Archive struct {
	Dir string `toml:"dir"` // "": nowhere
}

func (c *Config) checkArchive(f *faults) {
	switch dir := c.Archive.Dir; {
	case dir == "":
	case c.Witness:
		f.add("archive.dir", "a witness has no binary logs: remove it")
	case Within(c.MySQL.DataDir, dir):
		f.add("archive.dir", "%s is in the data directory, which is replaced by a rebuild: name one on another disk", dir)
	case Within(dir, c.MySQL.DataDir), dir == c.DataDir, dir == c.RuntimeDir:
		f.add("archive.dir", "%s holds other things: name one for the archive alone", dir)
	}
}
