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
	"sync"
	"time"
)

// lookupTimeout is the timeout for a user lookup, which may have to query an LDAP server.
const lookupTimeout = 10 * time.Second

// refreshTimeout is how long a lookup may take if there is an earlier answer.
const refreshTimeout = 50 * time.Millisecond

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
	u.UID, err = strconv.Atoi(uid)
	if err == nil {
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

// answer is the result of getent or id.
type answer struct {
	out string
	err error
}

// answers has the last answer to each command line, and asking has the command lines that are running.
var answers, asking sync.Map

// output asks the name service. If that is slow, it returns the previous answer: a start of mysqld looks its user up many
// times, and a failover may be waiting for it.
func output(argv ...string) (string, error) {
	key := strings.Join(argv, " ")
	if _, known := answers.Load(key); !known {
		ask(key, argv)
	} else if _, busy := asking.LoadOrStore(key, true); !busy {
		done := make(chan struct{})
		go func() { ask(key, argv); asking.Delete(key); close(done) }()
		select {
		case <-done:
		case <-time.After(refreshTimeout):
		}
	}
	last, _ := answers.Load(key)
	return last.(answer).out, last.(answer).err
}

// ask stores a new answer. A failure replaces none, because getent reports an unreachable LDAP server as an unknown user.
func ask(key string, argv []string) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output(); err != nil {
		answers.LoadOrStore(key, answer{err: err})
	} else {
		answers.Store(key, answer{out: strings.TrimSpace(string(out))})
	}
}
