package osuser

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The scripts stand in for a name service that knows a user who is not in /etc/passwd.
func TestUserFromNameService(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"getent": `case $3 in ldap-mysql|70123) echo 'ldap-mysql:*:70123:70456:MySQL:/:/bin/false';; *) exit 2;; esac`,
		"id":     `echo 70456 70789`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	want := User{Name: "ldap-mysql", UID: 70123, GID: 70456}
	if got, err := Lookup("ldap-mysql"); got != want || err != nil {
		t.Errorf("Lookup = %+v, %v", got, err)
	}
	if got, err := LookupID(70123); got != want || err != nil {
		t.Errorf("LookupID = %+v, %v", got, err)
	}
	if !want.InGroup(70789) || want.InGroup(1) {
		t.Error("wrong supplementary groups")
	}
	if got, err := Lookup("root"); got.UID != 0 || err != nil {
		t.Errorf("root = %+v, %v", got, err)
	}
	if got, err := Lookup("no-such-user"); err == nil {
		t.Errorf("found %+v", got)
	}

	for _, outage := range []string{"exit 2", "exec /bin/sleep 5"} {
		if err := os.WriteFile(filepath.Join(dir, "getent"), []byte("#!/bin/sh\n"+outage+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if got, err := Lookup("ldap-mysql"); got != want || err != nil || time.Since(began) > 4*time.Second {
			t.Errorf("%s: Lookup = %+v, %v after %s", outage, got, err, time.Since(began))
		}
	}
}
