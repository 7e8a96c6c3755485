package mysqlctl

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"strings"
	"syscall"

	"ha/mysqlctl/flavor"
)

// Refused reports that mysqld has answered with an error, or that the agent cannot use its socket.
// Neither shows that the server hangs.
func Refused(err error) bool {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EMFILE)
	}
	return Answered(err)
}

// AccountRefused reports that mysqld refuses the agent's account itself: it was dropped or locked, its
// password was changed or has expired, or it lacks a privilege.
func AccountRefused(err error) bool {
	return flavor.Is(err, flavor.AccessDenied, flavor.AccountLocked, flavor.AccountUnusable, flavor.PasswordExpired,
		flavor.PasswordMustChange, flavor.PrivilegeMissing, flavor.TableDenied)
}

// exhausted reports that the server has no room for another session.
func exhausted(err error) bool {
	return flavor.Is(err, flavor.TooManyConnections, flavor.OutOfResources, flavor.UserLimit)
}

// lockedOut reports that a statement failed with err because the agent's account is refused.
func (s *connections) lockedOut(ctx context.Context, err error) bool {
	if errors.Is(err, ErrNotRunning) { // it never got in
		err = s.connect(ctx)
	}
	return AccountRefused(err)
}

// RepairScript returns the statements with which an administrator restores the agent's account. They
// go into the binary log, so on the primary they repair all members. They hold the password.
func (s *startOptions) RepairScript(ctx context.Context) (string, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return "", err
	}
	return strings.Join(accountStatements(fl, s.cfg.Account), ";\n") + ";\n", nil
}

// TryLogin opens and closes one session. The sessions that are open keep working when the account is
// dropped or locked, so nothing else shows it before a new one is needed.
func (s *connections) TryLogin(ctx context.Context) error {
	p, err := s.connected()
	if err != nil {
		return err
	}
	c, err := p.open(ctx)
	c.close()
	return err
}
