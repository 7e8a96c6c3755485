package host

import (
	"slices"

	"ha/config"
	"ha/internal/statefile"
	"ha/mysqlctl/ownschema"
	"ha/xtra"
)

// ClusterFile is the file in mysqld's data directory that holds the ID of the cluster that the data belongs to.
var ClusterFile = statefile.Cluster.Name

// ClusterOfData returns the ID of the cluster that the MySQL data in dir belongs to. named reports
// whether the data belongs to a cluster at all; it can be true with an empty id, if the ID is only
// stored in a table.
func ClusterOfData(dir string) (id string, named bool) {
	if dir == "" {
		return "", false
	}
	if id, found, _ := statefile.Cluster.In(dir).Read(); found { // a damaged file only lacks the ID
		return id, true
	}
	named, _ = ownschema.InDataDir(dir)
	return "", named
}

// UserSchemas returns the schemas in a data directory, except for MySQL's system schemas and one with only ha's tables.
func UserSchemas(dir string) []string {
	all, _ := xtra.Schemas(dir) // none if there is no directory yet
	_, shared := ownschema.InDataDir(dir)
	return slices.DeleteFunc(all, func(name string) bool { return name == ownschema.Name && !shared })
}

// Unverified reports whether this node joined with data that have not been compared with the primary's
// yet.
func Unverified(c *config.Config) bool {
	return statefile.Unverified.In(c.MySQL.DataDir).Marked()
}
