package mysqlctl

import (
	"context"
	"crypto/rand"
	"crypto/sha1"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/pingcap/tidb/pkg/parser/auth"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// EnsureReplicationAccount creates the account 'user'@'%' for replicas and clones of this primary:
// with REPLICATION SLAVE and BACKUP_ADMIN, requiring TLS if the server supports it, and exempt from
// the server's account limits. If the account is correct (the password is tested by logging in) it
// writes nothing, not even a GTID. A change is logged and waits for acknowledgements like any commit,
// and all logins block while it waits. It returns ErrReadOnly if a read-only server needs a change.
func (s *Accounts) EnsureReplicationAccount(ctx context.Context, user, password string) error {
	privileges, grants := s.conn.flavor().ReplicationPrivileges()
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

func (s *Accounts) grant(ctx context.Context, user string, grants []string) error {
	for _, g := range grants {
		if err := s.conn.commit(ctx, "GRANT "+g+" TO "+flavor.Quote(user)+"@'%'"); err != nil {
			return fmt.Errorf("grant %s to %s: %w", g, user, readOnly(err))
		}
	}
	return nil
}

// ensureUser creates the account, or resets its password if that is wrong. For an account of ha (ours is
// true), it also removes resource limits and requires TLS if the server supports it.
func (s *Accounts) ensureUser(ctx context.Context, user, password string, ours bool) (made bool, err error) {
	fl := s.conn.flavor()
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
		o.RequireTLS, err = fl.HasTLS(ctx, s.conn.read)
		if err != nil {
			return false, err
		}
	}
	if err := s.conn.commit(ctx, fl.SetPassword(hashedLogin(fl, user, password), o)); err != nil {
		return false, fmt.Errorf("create or update the account %s: %w", user, readOnly(err))
	}
	return !exists, nil
}

// login tests a password by logging in. An "account is locked" error counts as success, because MySQL
// checks the password first. TLS is used only because some accounts require it, so no certificate is verified.
func (s *Accounts) login(ctx context.Context, user, password string) (bool, error) {
	cfg := conn.NewConfig("unix", s.cfg.Socket, user, password)
	cfg.TLS = &tls.Config{InsecureSkipVerify: true}
	cfg.AllowFallbackToPlaintext = true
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
	return false, fmt.Errorf("test the password of %s: %w", user, conn.OrDeadline(ctx, err))
}

// LockAccount locks or unlocks 'user'@'%' without writing to the binary log. Existing sessions stay
// connected (see KillDump). It takes 15 ms, even while commits wait for acknowledgements. A read-only
// server cannot change a lock and returns ErrReadOnly, so call OpenWrites before unlocking.
func (s *Accounts) LockAccount(ctx context.Context, user string, locked bool) error {
	fl := s.conn.flavor()
	exists, is, err := fl.Account(ctx, s.conn.read, user)
	switch {
	case err != nil:
		return err
	case !exists && !locked:
		return fmt.Errorf("unlock account: '%s'@'%%' does not exist", user)
	case !exists, is == locked:
		return nil // a missing account cannot log in either
	}
	word := "unlock"
	if locked {
		word = "lock"
	}
	err = s.conn.exec(ctx, "SET LOCAL sql_log_bin = 0; "+fl.SetLocked(user, locked)+"; SET LOCAL sql_log_bin = 1")
	if err != nil {
		return fmt.Errorf("account %s %s: %w", user, word, readOnly(err))
	}
	return nil
}

// hashedLogin returns an account with its password in the form that the server stores. An empty password, which a
// coordinator of release 0.3.0 can ask for, is replaced by one that nobody knows.
func hashedLogin(fl flavor.Flavor, user, password string) flavor.Login {
	if password == "" {
		password = rand.Text()
	}
	if plugin := fl.AuthPlugin(); plugin != flavor.NativePassword {
		return flavor.Login{User: user, Hash: auth.NewHashPassword(password, plugin)}
	}
	first := sha1.Sum([]byte(password))
	second := sha1.Sum(first[:])
	return flavor.Login{User: user, Hash: "*" + strings.ToUpper(hex.EncodeToString(second[:]))}
}

// DropWithoutPassword drops the replication accounts that have the hash of the empty password, except those in keep.
// Release 0.3.0 made one for a witness that began to keep the log. That is a logged change, and waits like any commit.
func (s *Accounts) DropWithoutPassword(ctx context.Context, keep []string) error {
	users, err := s.replicationAccounts(ctx, flavor.AllAccounts)
	if err != nil {
		return err
	}
	for _, user := range slices.DeleteFunc(users, func(u string) bool { return slices.Contains(keep, u) }) {
		var plugin string
		var hash []byte
		if err := s.conn.readOne(ctx,
			[]any{&plugin, &hash}, "SELECT plugin, authentication_string FROM mysql.user WHERE User = ? AND Host = '%'", user); err != nil {
			return err
		}
		if empty, _ := auth.CheckHashingPassword(hash, "", plugin); !empty { // it fails for other plugins
			continue
		}
		if err := s.conn.commit(ctx, "DROP USER IF EXISTS "+flavor.Quote(user)+"@'%'"); err != nil {
			return fmt.Errorf("drop the account %s: %w", user, readOnly(err))
		}
	}
	return nil
}

// RequireTLS sets whether the replication accounts require TLS. It alters only accounts that differ.
func (s *Accounts) RequireTLS(ctx context.Context, on bool) error {
	want, others := "NONE", flavor.AccountsWithTLS
	if on {
		want, others = "SSL", flavor.AccountsWithoutTLS
	}
	users, err := s.replicationAccounts(ctx, others)
	for _, user := range users {
		err = errors.Join(err, s.conn.commit(ctx, "ALTER USER "+flavor.Quote(user)+"@'%' REQUIRE "+want))
	}
	return err
}
