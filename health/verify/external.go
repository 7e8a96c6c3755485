package verify

import (
	"context"
	"fmt"
	"strings"

	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/raftfsm"
)

// ConnectExternal logs in to a MySQL server outside the cluster from which the cluster replicates or used to replicate.
func ConnectExternal(ctx context.Context, o *raftfsm.ExternalSource, user, password string) (*external.Server, error) {
	return external.Connect(ctx, mysqlctl.Source{Host: o.Host, Port: o.Port, User: user, Password: password, NoTLS: o.Plain})
}

// CheckPrivileges fails if the account cannot read everything that a comparison needs.
func CheckPrivileges(ctx context.Context, f *external.Server, address string) error {
	missing, err := f.MissingPrivileges(ctx, external.ComparePrivileges...)
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("to compare data, the account on %s needs %s ON *.*", address, strings.Join(missing, ", "))
	}
	return err
}
