package compare

import (
	"context"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// AccountSchema is the schema name for which [Reader.Definitions] returns the accounts and their privileges.
const AccountSchema = "mysql"

// These kinds of objects in AccountSchema have special rules for comparison.
const (
	// LocalAccount is an account for connections from the server's own host. A replica may have local
	// accounts that its source lacks, and their passwords may differ.
	LocalAccount = "local account"
	// DynamicPrivileges can be compared only between servers of the same version, because upgrades add privileges.
	DynamicPrivileges = "dynamic privileges of"
	// TimeZoneTables is listed if the time zone tables are loaded. A replica needs these tables if its source has them.
	TimeZoneTables = "time zone data"
)

// accounts returns a checksum for each account, except those that each server creates for itself.
func (r *Reader) accounts(ctx context.Context) (map[string]string, error) {
	lines := map[string][]string{"schema": nil}
	own := append([]string{"root", "ha_agent", "debian-sys-maint"}, r.sql.OwnAccounts...)
	collect := func(kind, query string) error {
		return r.Rows(ctx, func(v []string) {
			user, host := v[0], v[1]
			local := strings.Contains(flavor.LocalHosts, "'"+host+"'")
			if strings.HasPrefix(user, flavor.ReplicationUserPrefix) || local && strings.HasPrefix(user, "mysql.") ||
				local && slices.Contains(own, user) || host == "" && slices.Contains(r.sql.OwnAccounts, user) {
				return
			}
			object := kind + " " + flavor.Quote(user) + "@" + flavor.Quote(host)
			if local {
				object = LocalAccount + " " + flavor.Quote(user) + "@" + flavor.Quote(host)
				if kind == DynamicPrivileges {
					return
				}
			}
			lines[object] = append(lines[object], strings.Join(v[2:], "\x00"))
		}, query)
	}
	if r.sql.DynamicPrivileges != "" {
		if err := collect(DynamicPrivileges, r.sql.DynamicPrivileges); err != nil {
			return nil, err
		}
	}
	for _, query := range r.sql.Accounts {
		if err := collect("account", query); err != nil {
			return nil, err
		}
	}
	if err := r.Rows(ctx, func([]string) { lines[TimeZoneTables] = nil }, "SELECT 1 FROM mysql.time_zone_name LIMIT 1"); err != nil {
		return nil, err
	}
	text := make(map[string]string)
	for object, all := range lines {
		slices.Sort(all)
		text[object] = strings.Join(all, "\x01")
	}
	return checksums(text), nil
}
