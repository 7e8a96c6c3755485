package mysqlctl

import (
	"context"
	"crypto/sha1" //nolint:gosec // what servers before 8.0 store
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/pingcap/tidb/pkg/parser/auth"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// EnsureReplicationAccount makes the account 'user'@'%' that a replica, or a clone,
// of this primary uses: REPLICATION SLAVE and BACKUP_ADMIN, TLS required where the
// server has it, and free of what the server asks of people's accounts. It writes
// nothing, no GTID either, if the account is right: the password is tried by logging in. It goes into the binary log, and so waits for
// acknowledgements like any commit, and while it waits nobody can log in. ErrReadOnly
// where the server is read-only and something is missing.
func (s *accountManager) EnsureReplicationAccount(ctx context.Context, user, password string) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	privileges, grants := fl.ReplicationPrivileges()
	made, err := s.ensureUser(ctx, user, password, true)
	if err != nil {
		return err
	}
	if !made {
		var have int
		err := s.conn.readOne(ctx, []any{&have}, "SELECT COUNT(*) FROM information_schema.USER_PRIVILEGES WHERE GRANTEE = ? AND PRIVILEGE_TYPE IN ('"+
			strings.Join(privileges, "', '")+"')", flavor.Quote(user)+"@'%'")
		if err != nil || have == len(privileges) {
			return err
		}
	}
	return s.grant(ctx, user, grants)
}

func (s *accountManager) grant(ctx context.Context, user string, grants []string) error {
	for _, g := range grants {
		if err := s.conn.commit(ctx, "GRANT "+g+" TO "+flavor.Quote(user)+"@'%'"); err != nil {
			return fmt.Errorf("grant %s to %s: %w", g, user, readOnly(err))
		}
	}
	return nil
}

// ensureUser makes the account, or gives it the password if that does not fit. ours: it
// needs TLS, where the server has it, and is to be free of limits.
func (s *accountManager) ensureUser(ctx context.Context, user, password string, ours bool) (made bool, err error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return false, err
	}
	exists, _, err := fl.Account(ctx, s.conn.read, user)
	if err != nil {
		return false, err
	}
	right := exists
	if exists && ours {
		if right, err = fl.Unlimited(ctx, s.conn.read, user); err != nil {
			return false, err
		}
	}
	if right {
		if ok, err := s.login(ctx, user, password); err != nil || ok {
			return false, err
		}
	}
	o := flavor.AccountOptions{Create: !exists, Unlimited: ours}
	if ours {
		if o.RequireTLS, err = fl.HasTLS(ctx, s.conn.read); err != nil {
			return false, err
		}
	}
	if err := s.conn.commit(ctx, fl.SetPassword(hashedLogin(fl, user, password), o)); err != nil {
		return false, fmt.Errorf("account %s: %w", user, readOnly(err))
	}
	return !exists, nil
}

// login reports whether the password fits. A locked account answers only to the
// right one. TLS here is for accounts that require it; the socket is safe as it is.
func (s *accountManager) login(ctx context.Context, user, password string) (bool, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "unix", s.cfg.Socket, user, password
	cfg.TLS = &tls.Config{InsecureSkipVerify: true}
	cfg.AllowFallbackToPlaintext = true
	cfg.Timeout = conn.ConnectTimeout
	cfg.Logger = log.New(io.Discard, "", 0)
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return false, err
	}
	c, err := connector.Connect(ctx)
	switch {
	case err == nil:
		return true, c.Close()
	case flavor.Is(err, flavor.AccountLocked, flavor.UserLimit):
		return true, nil
	case flavor.Is(err, flavor.AccessDenied, flavor.PasswordExpired):
		return false, nil
	}
	return false, fmt.Errorf("try the password of %s: %w", user, conn.OrDeadline(ctx, err))
}

// LockAccount locks or unlocks 'user'@'%', outside the binary log. A locked account
// cannot log in; sessions that it has stay (KillDump). Works in 15 ms while commits
// wait. Nothing to do if it is so already; otherwise ErrReadOnly on a read-only
// server, where MySQL has no way to do it: unlock after OpenWrites.
func (s *accountManager) LockAccount(ctx context.Context, user string, locked bool) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	exists, is, err := fl.Account(ctx, s.conn.read, user)
	switch {
	case err != nil:
		return err
	case !exists && !locked:
		return fmt.Errorf("unlock account: there is no '%s'@'%%'", user)
	case !exists, is == locked:
		return nil // nobody logs in as who is not there
	}
	word := "unlock"
	if locked {
		word = "lock"
	}
	err = s.conn.exec(ctx, "SET SESSION sql_log_bin = 0; "+fl.SetLocked(user, locked)+"; SET SESSION sql_log_bin = 1")
	if err != nil {
		return fmt.Errorf("account %s %s: %w", user, word, readOnly(err))
	}
	return nil
}

// hashedLogin returns an account with its password in the form that the server stores.
func hashedLogin(fl flavor.Flavor, user, password string) flavor.Login {
	if plugin := fl.AuthPlugin(); plugin != flavor.NativePassword {
		return flavor.Login{User: user, Hash: auth.NewHashPassword(password, plugin)}
	}
	first := sha1.Sum([]byte(password)) //nolint:gosec // required by mysql_native_password
	second := sha1.Sum(first[:])        //nolint:gosec // required by mysql_native_password
	return flavor.Login{User: user, Hash: "*" + strings.ToUpper(hex.EncodeToString(second[:]))}
}
