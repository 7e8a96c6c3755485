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

// Reusable reports whether a session is still usable after err. Such a session is kept, because the
// server may refuse the next login.
func Reusable(err error) bool { return errors.Is(err, sql.ErrNoRows) || IsServerError(err) }

// LostConnection reports whether err means that the connection broke.
func LostConnection(err error) bool {
	return errors.Is(err, driver.ErrBadConn) || errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, io.EOF) ||
		errors.Is(err, sql.ErrConnDone)
}

// OrDeadline adds the context's error to err. The driver reports only "invalid connection" when a
// deadline closes the connection.
func OrDeadline(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w (%w)", ctx.Err(), err)
	}
	return err
}

// Denied reports whether the server rejected the user name or password.
func Denied(err error) bool { return flavor.Is(err, flavor.AccessDenied) }

// Refused reports whether mysqld answered with an error, or the agent could not open mysqld's socket.
// In both cases the failure is no evidence that the server hangs.
func Refused(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EMFILE)
	}
	return IsServerError(err)
}

// AccountRefused reports whether mysqld refused the agent's account itself: it was dropped or locked, its
// password was changed or has expired, or it lacks a privilege.
func AccountRefused(err error) bool {
	return flavor.Is(err, flavor.AccessDenied, flavor.AccountLocked, flavor.AccountUnusable, flavor.PasswordExpired,
		flavor.PasswordMustChange, flavor.PrivilegeMissing, flavor.TableDenied)
}

// IsServerError reports whether err is an error that the server sent, rather than a failure to reach it.
func IsServerError(err error) bool {
	return flavor.Classify(err) != flavor.NoError
}
