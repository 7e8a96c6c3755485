package e2e

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
)

// companyCertificate puts certificates of a new CA in the place of those that a node's mysqld has made for itself,
// as a company's that name its address, and has them loaded.
func (e *e2e) companyCertificate(node string, until time.Time) {
	e.Helper()
	now := time.Now()
	key := func() *rsa.PrivateKey {
		k, err := rsa.GenerateKey(rand.Reader, 2048)
		if err != nil {
			e.Fatal(err)
		}
		return k
	}
	caKey, leafKey := key(), key()
	ca := &x509.Certificate{SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "company"}, NotBefore: now.Add(-48 * time.Hour),
		NotAfter: now.Add(time.Hour), BasicConstraintsValid: true, IsCA: true, KeyUsage: x509.KeyUsageCertSign}
	leaf := &x509.Certificate{SerialNumber: big.NewInt(now.UnixNano() + 1), Subject: pkix.Name{CommonName: node}, NotBefore: now.Add(-48 * time.Hour),
		NotAfter: until, BasicConstraintsValid: true}
	for _, n := range e.Nodes {
		if n.Name == node {
			host, _, _ := net.SplitHostPort(n.Agent)
			leaf.IPAddresses = []net.IP{net.ParseIP(host)}
		}
	}
	write := func(name, kind string, der []byte, err error) {
		if err == nil { // into the same file: it belongs to mysqld's user
			err = os.WriteFile(filepath.Join(e.NodeDir(node), "data", name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
		}
		if err != nil {
			e.Fatal(err)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	write("ca.pem", "CERTIFICATE", der, err)
	der, err = x509.CreateCertificate(rand.Reader, leaf, ca, leafKey.Public(), caKey)
	write("server-cert.pem", "CERTIFICATE", der, err)
	der, err = x509.MarshalPKCS8PrivateKey(leafKey)
	write("server-key.pem", "PRIVATE KEY", der, err)
	e.asRoot(node, "ALTER INSTANCE RELOAD TLS")
}

// knows reads by what a replica knows its source: its CA, and whether that has to name its address.
func (e *e2e) knows(replica string) (ca, named string) {
	e.Helper()
	err := e.root(replica).QueryRowContext(e.Context(), "SELECT SSL_CA_FILE, SSL_VERIFY_SERVER_CERTIFICATE FROM performance_schema.replication_connection_configuration WHERE CHANNEL_NAME = ''").Scan(&ca, &named)
	if err != nil {
		e.Fatal(err)
	}
	return ca, named
}

// reconnect has a replica lose its connection, and connect anew by itself.
func (e *e2e) reconnect(primary, replica string) {
	e.Helper()
	var id int64
	err := e.root(primary).QueryRowContext(e.Context(), `SELECT t.PROCESSLIST_ID FROM performance_schema.threads t JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID
 WHERE u.VARIABLE_NAME = 'replica_uuid' AND u.VARIABLE_VALUE = ? AND t.PROCESSLIST_COMMAND LIKE 'Binlog Dump%'`, e.uuid(replica)).Scan(&id)
	if err != nil {
		e.Fatal(err)
	}
	if _, err := e.root(primary).ExecContext(e.Context(), fmt.Sprint("KILL ", id)); err != nil {
		e.Fatal(err)
	}
}

func (e *e2e) uuid(node string) (uuid string) {
	e.Helper()
	if err := e.root(node).QueryRowContext(e.Context(), "SELECT @@server_uuid").Scan(&uuid); err != nil {
		e.Fatal(err)
	}
	return uuid
}

// issue waits until the status has an issue of that code, or has none.
func (e *e2e) issue(code, text string, want bool) {
	e.Helper()
	e.eventually(40*time.Second, code, func() (bool, string) {
		st := e.status()
		seen := ""
		for _, i := range st.Issues {
			seen += i.Code + " " + i.Text + "\n"
			if i.Code == code && strings.Contains(i.Text, text) {
				return want, seen
			}
		}
		return !want && st.Health == api.HealthOK, seen
	})
}

// Replicas know their source, whoever it is: by the CA that its mysqld has made for itself, or by a company's. One
// that shows other certificates than its agent tells of is refused, and the status says so; where they were replaced
// they are known by themselves soon. One whose certificate is over is followed all the same, and that is said.
func TestSourcesVerified(t *testing.T) {
	e := newE2E(t, "127.0.67.0")
	st := e.healthy()
	verified := func(st api.Status, want string) {
		t.Helper()
		for _, r := range replicasOf(st) {
			if ca, named := e.knows(r); ca == "" || named != want {
				t.Errorf("%s knows its source %s by %q, its name: %s", r, st.Primary, ca, named)
			}
		}
	}
	verified(st, "NO")
	e.kill(st.Primary, sandbox.KillMysqld)
	st = e.healthy()
	verified(st, "NO")

	replica := replicasOf(st)[0]
	e.companyCertificate(st.Primary, time.Now().Add(time.Hour))
	e.reconnect(st.Primary, replica)
	e.issue("HA-NOT-REPLICATING", "SSL connection error", true)
	e.issue("HA-NOT-REPLICATING", "", false)
	if _, named := e.knows(replica); named != "YES" {
		t.Errorf("a source whose certificate names its address: %s", named)
	}
	e.ha("rebuild", "--node", replica, "--from", st.Primary)
	st = e.healthy()

	over := time.Now().Add(20 * time.Second) // mysqld loads none that is over already
	e.companyCertificate(st.Primary, over)
	e.eventually(time.Minute, "the certificate's end", func() (bool, string) { return time.Now().After(over), "" })
	e.reconnect(st.Primary, replica)
	e.issue("HA-SOURCE-UNVERIFIED", "expired", true)
	e.issue("HA-NOT-REPLICATING", "", false)
	e.check()
}
