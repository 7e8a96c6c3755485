// This file decides from the servers' earlier answers whether the router may use a password. Servers lock an account
// after a few wrong ones (FAILED_LOGIN_ATTEMPTS, max_password_errors).

package auth

import (
	"errors"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

// Error numbers that the library lacks.
const (
	errAccessDeniedNoPassword = 1698
	errTooManyFailedLogins    = 3955 // also answers the attempt that locks the account
)

// wrongPassword reports whether a server may have counted a failed login against the account.
func wrongPassword(err error) bool {
	e, sent := errors.AsType[*protocol.Error](err)
	return sent && !e.FromRouter() &&
		(e.Code == mysql.ER_ACCESS_DENIED_ERROR || e.Code == errAccessDeniedNoPassword || e.Code == errTooManyFailedLogins)
}

// Server is where a login takes place.
type Server struct {
	Name string
	// Primary is false for a server that may not have applied the last change of a password yet.
	Primary bool
}

// verdicts holds when a password was last accepted and refused. An acceptance is dated at the start of its login and a
// refusal at the end, so the refusal wins if they overlap.
type verdicts struct {
	accepted, refused time.Time
	// repeated is when the router's own last successful login ended.
	repeated time.Time
}

// history is what servers have said about one password of a user. The vault's lock guards it.
type history struct {
	secret  *secret
	since   time.Time // of the first acceptance
	cluster verdicts  // those that apply to all servers
	servers map[string]*verdicts
}

func (h *history) at(on Server) *verdicts {
	if h.servers[on.Name] == nil {
		h.servers[on.Name] = &verdicts{}
	}
	return h.servers[on.Name]
}

func (h *history) accept(on Server, began time.Time) {
	if here := h.at(on); began.After(here.accepted) {
		here.accepted = began
	}
	if on.Primary && began.After(h.cluster.accepted) {
		h.cluster.accepted = began
	}
}

// precedes reports whether no server has accepted the password since the other one appeared.
func (h *history) precedes(other *history) bool {
	for _, v := range h.servers {
		if !v.accepted.Before(other.since) {
			return false
		}
	}
	return true
}

// refuse records a refusal. It applies to all servers unless the server's lag can explain it, and to the user's earlier
// passwords as well.
func (h *history) refuse(on Server, all []*history) {
	now := time.Now()
	final := on.Primary || !h.at(on).accepted.IsZero() || slices.ContainsFunc(all, h.precedes)
	for _, other := range all {
		if other != h && !other.precedes(h) {
			continue
		}
		other.at(on).refused = now
		if final {
			other.cluster.refused = now
		}
	}
}

// usable reports whether a password may be tried on a server. After a refusal, it must first have been accepted again.
func (h *history) usable(on Server) bool {
	here := h.at(on)
	switch {
	case h.cluster.refused.After(h.cluster.accepted) && h.cluster.refused.After(here.accepted):
		return false
	case here.refused.After(here.accepted): // a replica has caught up by the time it is promoted
		return on.Primary && h.cluster.accepted.After(here.refused)
	}
	return true
}
