package agentlog

import (
	"context"
	"sync/atomic"

	"ha/internal/wait"
	"ha/mysqlctl/logstore"
)

// Probe is a server that treats a replica as [Log.Listen] does, but sends it no transactions.
type Probe struct {
	Port      int
	Close     func()
	Connected atomic.Bool   // a connection has arrived
	Requested chan struct{} // receives a value when a replica has logged in and asked for the log
	version   string
}

// Probe starts a Probe on a free port, for a replica of the given version.
func (l *Log) Probe(ctx context.Context, version string) (p *Probe, err error) {
	p = &Probe{Requested: make(chan struct{}, 1), version: version}
	p.Port, p.Close, err = l.listen(ctx, 0, p)
	return p, err
}

// dumpNothing answers a request for the log with only the name of a file, after which a receiver counts as connected.
func (r *reader) dumpNothing() error {
	d := &dump{reader: r, checksums: true}
	if err := d.send(d.builder().Rotate(logstore.Name("", 1))); err != nil {
		return err
	}
	wait.Signal(r.probe.Requested)
	<-r.ctx.Done()
	return r.ctx.Err()
}
