package observer

import (
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/raftfsm"
)

// FlavorOf describes a server version for the cluster's decisions.
func FlavorOf(version string) (raftfsm.Flavor, error) {
	var mysql raftfsm.Flavor
	fl, err := detect.ForVersion(version)
	if err != nil || fl.Product() == mysql.Name() {
		return mysql, err
	}
	return raftfsm.Flavor{
		Product:       fl.Product(),
		OneAck:        !fl.Has(flavor.SeveralAcks),
		NoAgentAcks:   !fl.Has(flavor.SendsAnySet),
		NoCompression: !fl.Has(flavor.BinlogCompression),
		EarlyGTIDs:    !fl.Has(flavor.LateGTIDs),
		DropsRelayLog: !fl.Has(flavor.KeepsRelayLog),
		SafeShutdown:  !fl.Has(flavor.ShutdownReleases),
		KillReleases:  !fl.Has(flavor.WaitSurvivesKill),
		SlowSeal:      !fl.Has(flavor.StopsReceiverAtOnce),
	}, nil
}

// AdminsWrite reports whether some accounts can write to this node's server while it is read-only.
func (o *Observer) AdminsWrite() bool {
	o.mu.Lock()
	version := o.status.Version
	o.mu.Unlock()
	fl, err := detect.ForVersion(version)
	return err == nil && !fl.Has(flavor.SuperReadOnly)
}
