// Package detect chooses the flavor of a server: MySQL or MariaDB. It goes by a version, a product name or a running
// server. Other packages ask the flavor for a capability, and never for its name.
package detect

import (
	"context"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/mariadb"
	"ha/mysqlctl/flavor/mysql"
)

// ForVersion returns the flavor for a version such as "8.0.36-log" or "10.11.14-MariaDB". It knows nothing
// about loaded plugins: use [Inspect] for a server that the agent manages.
func ForVersion(version string) (flavor.Flavor, error) {
	if mariadb.Matches(version) {
		return mariadb.ForVersion(version)
	}
	return mysql.ForVersion(version)
}

// ForProduct returns the default flavor of a product, for a caller that knows no version. product is a result of
// [flavor.Server.Product]. Any other name means MySQL, including the empty one that older releases record.
func ForProduct(product string) flavor.Flavor {
	if fl := mariadb.Default(); product == fl.Product() {
		return fl
	}
	return mysql.Default()
}

// Inspect identifies a running server. watched names extra variables that every [flavor.Status] should
// include, if the server has them.
func Inspect(ctx context.Context, q flavor.Querier, watched []string) (flavor.Info, error) {
	var version string
	if err := q.One(ctx, []any{&version}, "SELECT @@version"); err != nil {
		return flavor.Info{}, err
	}
	if mariadb.Matches(version) {
		return mariadb.Inspect(ctx, q, watched)
	}
	return mysql.Inspect(ctx, q, watched)
}
