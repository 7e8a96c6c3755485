package verify

import (
	"context"
	"errors"

	"ha/api"
	"ha/mysqlctl/compare"
)

var errSequenceMoved = errors.New("the sequence reserves new values too often: raise its CACHE, or compare it when it is used less")

// checksumSequence replaces checksumLocked for a sequence, which no read lock keeps from changing. The checksums
// count only if the sequence on the primary was the same before and after the other nodes were read.
func (c *Comparer) checksumSequence(ctx context.Context, t compare.Table, g compare.Range, with []Remote) (own compare.Sum, answers []api.DataNote, err error) {
	if own, err = c.r.Sum(ctx, t, g); err != nil {
		return own, nil, err
	}
	if err := sleep(ctx, gtidWaitTimeout); err != nil { // a change is visible before it is logged
		return own, nil, err
	}
	at, err := c.r.Executed(ctx)
	if err != nil {
		return own, nil, err
	}
	if answers, err = ask(ctx, with, api.AskData{Table: &t, Range: g, Await: at}, func() {}); err != nil {
		return own, nil, err
	}
	after, err := c.r.Sum(ctx, t, g)
	if err == nil && after != own {
		err = errSequenceMoved
	}
	return own, answers, err
}
