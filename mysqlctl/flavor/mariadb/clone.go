package mariadb

import (
	"context"

	"ha/mysqlctl/flavor"
)

// cloning completes the interface. MariaDB lacks the feature CloneLoaded, which these methods require.
type cloning struct{}

func (cloning) CloneRemote(flavor.Source, string, int64) (setup, clone string) { return "", "" }

func (cloning) CloneLocal(string) string { return "" }

func (cloning) CloneProgress(context.Context, flavor.Querier) (flavor.CloneProgress, error) {
	return flavor.CloneProgress{}, flavor.ErrUnsupported
}

func (cloning) ClassifyClone(err error) flavor.Class { return flavor.Classify(err) }

// KeyringKeys returns none, because MariaDB's key management plugins do not list their keys.
func (cloning) KeyringKeys(context.Context, flavor.Querier) ([]string, error) { return nil, nil }
