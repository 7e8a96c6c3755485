// Package osuser finds operating system users, including those from LDAP or SSSD.
//
// Without cgo, os/user reads only /etc/passwd and /etc/group. Other users are looked up with getent(1)
// and id(1), which use the name service switch.
package osuser

import (
	"context"
	"fmt"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"
)

// lookupTimeout is the timeout for a user lookup, which may have to query an LDAP server.
const lookupTimeout = 10 * time.Second

// User is an account of this host.
type User struct {
	Name     string
	UID, GID int
}

// Lookup finds a user by name.
func Lookup(name string) (User, error) { return find(name, user.Lookup) }

// LookupID finds a user by numeric id.
func LookupID(uid int) (User, error) { return find(strconv.Itoa(uid), user.LookupId) }

func find(key string, local func(string) (*user.User, error)) (User, error) {
	u, err := local(key)
	if err == nil {
		return parse(u.Username, u.Uid, u.Gid)
	}
	line, nssErr := output("getent", "passwd", "--", key)
	fields := strings.Split(line, ":")
	if nssErr != nil || len(fields) < 4 {
		return User{}, err
	}
	return parse(fields[0], fields[2], fields[3])
}

func parse(name, uid, gid string) (u User, err error) {
	u.Name = name
	if u.UID, err = strconv.Atoi(uid); err == nil {
		u.GID, err = strconv.Atoi(gid)
	}
	if err != nil {
		return User{}, fmt.Errorf("user %s: %w", name, err)
	}
	return u, nil
}

// InGroup reports whether gid is the user's primary group or one of its supplementary groups.
func (u User) InGroup(gid int) bool {
	if gid == u.GID {
		return true
	}
	list, err := output("id", "-G", "--", u.Name)
	groups := strings.Fields(list)
	if err != nil {
		groups, _ = (&user.User{Username: u.Name, Gid: strconv.Itoa(u.GID)}).GroupIds()
	}
	return slices.Contains(groups, strconv.Itoa(gid))
}

func output(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, args...).Output()
	return strings.TrimSpace(string(out)), err
}
