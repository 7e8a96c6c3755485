package certs

import (
	"testing"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// The default policy allows everything that worked before sources were verified, and reports unverified
// sources. The other policies allow only verified sources, or any source.
func TestJudge(t *testing.T) {
	ca, any := mysqlctl.Trust{CA: "its own", Source: "n1"}, mysqlctl.Trust{}
	good, over, bare := peerCerts{Trust: ca}, peerCerts{why: "expired"}, peerCerts{off: true}
	for _, c := range []struct {
		policy raftfsm.SourceTLS
		is     peerCerts
		how    mysqlctl.Trust
		why    string
		word   string
	}{
		{"", good, ca, "", ""},
		{"", over, any, "expired", ""},
		{"", bare, any, "", coded.CodeNoTLS},
		{raftfsm.TLSVerified, good, ca, "", ""},
		{raftfsm.TLSVerified, over, any, "", coded.CodeSourceUnverified},
		{raftfsm.TLSVerified, bare, any, "", coded.CodeNoTLS},
		{raftfsm.TLSAny, good, any, "", ""},
		{raftfsm.TLSAny, over, any, "", ""},
		{raftfsm.TLSAny, bare, mysqlctl.Trust{Plain: true}, "", ""},
	} {
		how, why, err := c.is.trustUnder(c.policy, "n1")
		word := ""
		if e, ok := err.(*coded.Error); ok { //nolint:errorlint // judge does not wrap its errors
			word = e.Code
		}
		if how != c.how || why != c.why || word != c.word || (err == nil) != (word == "") {
			t.Errorf("%q, %+v: %+v %q %v", c.policy, c.is, how, why, err)
		}
	}
}
