// This file exports the steps that a stopping container needs.

package restart

import "context"

// AnnounceStop makes the other agents see this node as stopping, because its container is about to exit.
func (svc *Service) AnnounceStop() { svc.stops.announced.add() }

// Survey returns what the members' agents report now.
func (svc *Service) Survey(ctx context.Context) Cluster { return Survey(ctx, svc.Env) }

// HandOver waits until another node is the primary and the local server is read-only.
func (svc *Service) HandOver(ctx context.Context) error { return svc.handOver(ctx, svc.Node()) }
