package external

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// ErrGaleraPeers means that other nodes of a Galera or Percona XtraDB Cluster may accept writes.
var ErrGaleraPeers = errors.New("other nodes of its Galera cluster can accept writes")

// CheckAlone returns ErrGaleraPeers unless the server is the only node of its Galera cluster, or has none.
func (s *Server) CheckAlone(ctx context.Context) error {
	wsrep, err := s.Querier().Pairs(ctx, "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_provider_name', 'wsrep_cluster_size', 'wsrep_cluster_status')")
	if err != nil {
		return err
	}
	switch size, status := wsrep["wsrep_cluster_size"], wsrep["wsrep_cluster_status"]; {
	case !IsGaleraProvider(wsrep["wsrep_provider_name"]):
	case !strings.EqualFold(status, "Primary"): // the nodes that it has lost contact with may have the quorum
		return fmt.Errorf("%w (wsrep_cluster_status is %s)", ErrGaleraPeers, status)
	case size != "1":
		return fmt.Errorf("%w (wsrep_cluster_size is %s)", ErrGaleraPeers, size)
	}
	return nil
}

// IsGaleraProvider reports whether a value of wsrep_provider names a provider.
func IsGaleraProvider(name string) bool { return name != "" && !strings.EqualFold(name, "none") }
