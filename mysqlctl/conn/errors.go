package conn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"syscall"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

// Reusable says that a session is in order after a statement failed with err. It is kept then: the
// server may refuse the next login.
func Reusable(err error) bool { return errors.Is(err, sql.ErrNoRows) || Answered(err) }

// LostConnection tells a connection that broke from an error the server sent.
func LostConnection(err error) bool {
	return errors.Is(err, driver.ErrBadConn) || errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, io.EOF) ||
		errors.Is(err, sql.ErrConnDone)
}

// OrDeadline says "deadline exceeded" where the driver says "invalid connection"
// because the deadline closed it.
func OrDeadline(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w (%w)", ctx.Err(), err)
	}
	return err
}

// Denied says that the server does not let the agent's account in.
func Denied(err error) bool { return flavor.Is(err, flavor.AccessDenied) }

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

// Exhausted reports that the server has no room for another session.
func Exhausted(err error) bool {
	return flavor.Is(err, flavor.TooManyConnections, flavor.OutOfResources, flavor.UserLimit)
}

// Answered says that an error is what the server answered, not that it could not be asked.
func Answered(err error) bool {
	return flavor.Classify(err) != flavor.NoError
}
