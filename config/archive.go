package config

// Archive configures where this node stores binary logs for `ha restore`.
type Archive struct {
	Dir string `toml:"dir"` // empty: no archive
}

func (c *Config) checkArchive(f *problems) {
	switch dir := c.Archive.Dir; {
	case dir == "":
	case c.Witness:
		f.add("archive.dir", "a witness has no binary logs: remove this key")
	case Within(c.MySQL.DataDir, dir):
		f.add("archive.dir", "%s is in the data directory, which is replaced by a rebuild: use a directory on another disk", dir)
	case Within(dir, c.MySQL.DataDir), dir == c.DataDir, dir == c.RuntimeDir:
		f.add("archive.dir", "%s is used for other files: give the archive its own directory", dir)
	}
}
