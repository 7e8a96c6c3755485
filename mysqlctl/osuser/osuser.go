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

// patience is how long a lookup may take if there is an earlier answer.
const patience = 50 * time.Millisecond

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

// query is one run of getent or id.
type query struct {
	done  chan struct{}
	began time.Time
	out   string // this and err are set before done is closed
	err   error
}

// queries has the running and the last finished query of each command line.
var queries = struct {
	sync.Mutex
	running, last map[string]*query
}{running: map[string]*query{}, last: map[string]*query{}}

// output asks the name service. If that is slow, it returns the previous answer: a start of mysqld looks its user up many
// times, and a failover may be waiting for it.
func output(argv ...string) (string, error) {
	key := strings.Join(argv, " ")
	queries.Lock()
	q, last := queries.running[key], queries.last[key]
	if q == nil {
		q = &query{done: make(chan struct{}), began: time.Now()}
		queries.running[key] = q
		go q.run(key, argv)
	}
	queries.Unlock()
	var slow <-chan time.Time
	if last != nil {
		slow = time.After(patience - time.Since(q.began))
	}
	select {
	case <-q.done:
		return q.out, q.err
	case <-slow:
		return last.out, last.err
	}
}

func (q *query) run(key string, argv []string) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
	queries.Lock()
	defer queries.Unlock()
	q.out, q.err = strings.TrimSpace(string(out)), err
	if last := queries.last[key]; err != nil && last != nil { // getent reports an unreachable LDAP server as an unknown user
		q.out, q.err = last.out, last.err
	}
	queries.last[key] = q
	delete(queries.running, key)
	close(q.done)
}
