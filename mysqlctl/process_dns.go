// This file keeps mysqld from waiting for DNS at its start and in a clone, and limits that wait at a login.

package mysqlctl

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"

	"ha/internal/hostnames"
	"ha/mysqlctl/conn"
)

// resolverOptions returns the environment variable that limits mysqld's wait for each name server to a second. Unless
// skip_name_resolve is set, mysqld looks up a new client's name before it sends its greeting. By default that takes ten
// seconds for each silent name server, and a replica gives up after four. The operator's own options take precedence.
func resolverOptions() string {
	return strings.TrimSpace("RES_OPTIONS=timeout:1 attempts:1 " + os.Getenv("RES_OPTIONS"))
}

// bindByAddress returns the command line with the names in --bind-address replaced by their known addresses on this host.
func (c Config) bindByAddress(args []string) []string {
	const option = "--bind-address="
	ctx, cancel := context.WithTimeout(context.Background(), conn.ConnectTimeout)
	defer cancel()
	args = slices.Clone(args)
	for i, arg := range args {
		list, ok := strings.CutPrefix(arg, option)
		if !ok || c.Names == nil {
			continue
		}
		var all []string
		for host := range strings.SplitSeq(list, ",") {
			local := []string{host}
			if hostnames.IsName(host) && host != "localhost" {
				if found, err := c.Names.Local(ctx, host); err == nil { // otherwise mysqld tries the name
					local = found
				}
			}
			all = append(all, slices.DeleteFunc(local, func(a string) bool { return slices.Contains(all, a) })...)
		}
		args[i] = option + strings.Join(all, ",")
	}
	return args
}

// donorByAddress returns the donor of a clone with an IP address instead of its name. CLONE does not check the name in a
// certificate, and accepts no IPv6 address.
func (c Config) donorByAddress(ctx context.Context, donor Source) Source {
	if c.Names != nil {
		if ip, err := c.Names.Choose(ctx, donor.Host, strconv.Itoa(donor.Port)); err == nil && ip.Is4() {
			donor.Host = ip.String()
		}
	}
	return donor
}
