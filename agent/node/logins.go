package node

import (
	"context"

	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// loginChecker is a [Mysqld] that knows which accounts lack their authentication plugin.
type loginChecker interface {
	LockedOutAccounts(ctx context.Context) ([]mysqlctl.LockedOut, error)
}

// loginProblems has one problem for each authentication plugin that accounts need and the server lacks.
func loginProblems(ctx context.Context, md Mysqld) (problems []raftfsm.Problem, err error) {
	checker, ok := As[loginChecker](md)
	if !ok {
		return nil, nil
	}
	found, err := checker.LockedOutAccounts(ctx)
	for _, l := range found {
		problems = append(problems, raftfsm.Problem{Code: coded.CodeLoginPlugin, Text: l.String()})
	}
	return problems, err
}
