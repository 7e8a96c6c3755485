package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ha/mysqlctl/option"

	"ha/mysqlctl/datadir"
)

// ErrGaleraPeers means that other nodes of a Galera or Percona XtraDB Cluster may accept writes.
var ErrGaleraPeers = errors.New("other nodes of its Galera cluster can accept writes")

// ErrGalera means that a server that ha is to manage has Galera replication turned on.
var ErrGalera = errors.New("ha cannot manage a node of a Galera cluster, because the other nodes would write to it while it is read-only")

// CheckAlone returns ErrGaleraPeers unless the server is the only node of its Galera cluster, or has none.
func (f *Foreign) CheckAlone(ctx context.Context) error {
	rows, err := f.textRows(ctx, "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_provider_name', 'wsrep_cluster_size', 'wsrep_cluster_status')")
	if err != nil {
		return err
	}
	wsrep := pairs(rows)
	switch size, status := wsrep["wsrep_cluster_size"], wsrep["wsrep_cluster_status"]; {
	case !isProvider(wsrep["wsrep_provider_name"]):
	case !strings.EqualFold(status, "Primary"): // the nodes that it has lost contact with may have the quorum
		return fmt.Errorf("%w (wsrep_cluster_status is %s)", ErrGaleraPeers, status)
	case size != "1":
		return fmt.Errorf("%w (wsrep_cluster_size is %s)", ErrGaleraPeers, size)
	}
	return nil
}

func isProvider(name string) bool { return name != "" && !strings.EqualFold(name, "none") }

// refuseGalera returns ErrGalera if the configured options turn Galera replication on. MariaDB needs wsrep_on for
// that, and Percona XtraDB Cluster only a provider.
func refuseGalera(userOpts option.Set) error {
	on, named := userOpts["wsrep_on"]
	if !isProvider(userOpts.Text("wsrep_provider")) || named && !datadir.SameValue(on.Value(), "ON") {
		return nil
	}
	return fmt.Errorf("%w; remove wsrep_provider from the configuration", ErrGalera)
}
