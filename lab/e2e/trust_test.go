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
	"ha/mysqlctl/mysqltest"
)

// companyCertificate replaces mysqld's self-generated certificates with ones from a new CA that name
// the node's address, and reloads them.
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
	files := map[string][]byte{}
	add := func(variable, kind string, der []byte, err error) {
		if err != nil {
			e.Fatal(err)
		}
		name := filepath.Base(copies{e}.value(node, "SELECT COALESCE(@@"+variable+", @@ssl_cert)")) // ha's own file holds all three
		files[name] = append(files[name], pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, leafKey.Public(), caKey)
	add("ssl_cert", "CERTIFICATE", der, err)
	der, err = x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	add("ssl_ca", "CERTIFICATE", der, err)
	der, err = x509.MarshalPKCS8PrivateKey(leafKey)
	add("ssl_key", "PRIVATE KEY", der, err)
	for name, text := range files { // into the same file: it belongs to mysqld's user
		if err := os.WriteFile(filepath.Join(e.NodeDir(node), "data", name), text, 0o600); err != nil {
			e.Fatal(err)
		}
	}
	e.asRoot(node, "ALTER INSTANCE RELOAD TLS")
}

// knows returns a replica's SSL_CA_FILE and SSL_VERIFY_SERVER_CERTIFICATE.
func (e *e2e) knows(replica string) (ca, named string) {
	e.Helper()
	err := e.rootRow(e.Context(), replica, "SELECT SSL_CA_FILE, SSL_VERIFY_SERVER_CERTIFICATE FROM performance_schema.replication_connection_configuration WHERE CHANNEL_NAME = ''").Scan(&ca, &named)
	if err != nil {
		e.Fatal(err)
	}
	return ca, named
}

// reconnect kills a replica's connection and lets it reconnect.
func (e *e2e) reconnect(primary, replica string) {
	e.Helper()
	var id int64
	query, who := `SELECT t.PROCESSLIST_ID FROM performance_schema.threads t JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID
 WHERE u.VARIABLE_NAME = 'replica_uuid' AND u.VARIABLE_VALUE = ? AND t.PROCESSLIST_COMMAND LIKE 'Binlog Dump%'`, e.uuid(replica)
	if mysqltest.OnMariaDB(e) {
		query = "SELECT ID FROM information_schema.PROCESSLIST WHERE USER = ? AND COMMAND = 'Binlog Dump'"
		who = copies{e}.value(replica, "SELECT USER FROM performance_schema.replication_connection_configuration")
	}
	if err := e.rootRow(e.Context(), primary, query, who).Scan(&id); err != nil {
		e.Fatal(err)
	}
	if _, err := e.root(primary).ExecContext(e.Context(), fmt.Sprint("KILL ", id)); err != nil {
		e.Fatal(err)
	}
}

func (e *e2e) uuid(node string) (uuid string) {
	e.Helper()
	if err := e.rootRow(e.Context(), node, "SELECT @@server_uuid").Scan(&uuid); err != nil {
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

// Replicas verify their source against its self-generated CA or a company's CA. A source whose
// certificates differ from those its agent publishes is rejected and reported, until the agent picks
// up the new ones. An expired certificate is reported but does not stop replication.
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
	named := "NO"
	if mysqltest.OnMariaDB(t) { // ha has made the certificates
		named = "YES"
	}
	verified(st, named)
	e.kill(st.Primary, sandbox.KillMysqld)
	st = e.healthy()
	verified(st, named)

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

	over := time.Now().Add(20 * time.Second) // mysqld does not load an expired certificate
	e.companyCertificate(st.Primary, over)
	e.eventually(time.Minute, "the certificate's end", func() (bool, string) { return time.Now().After(over), "" })
	e.reconnect(st.Primary, replica)
	e.issue("HA-SOURCE-UNVERIFIED", "expired", true)
	e.issue("HA-NOT-REPLICATING", "", false)
	e.check()
}
