package doctor

import (
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

func TestEveryVariableOfTheApplicationIsCompared(t *testing.T) {
	for version, want := range map[string]int{"8.4.6": 1, "9.7.0": 0} {
		findings, _ := Differences(map[string]map[string]string{
			"n1": {"version": "8.4.6", "block_encryption_mode": "aes-256-cbc"},
			"n2": {"version": version, "block_encryption_mode": "aes-128-ecb"},
		})
		if len(findings) != want {
			t.Errorf("beside %s: %+v", version, findings)
		}
	}
}

//ha:run mysql=test mariadb=ci mysql-8.0=long mysql-9=release mariadb-11.8=release
func TestComparedVariablesCanBeRead(t *testing.T) {
	server := mysqltest.Start(t, 1)[0]
	values, err := server.Monitor.KnownGlobals(mysqltest.Ctx(t, time.Minute), ComparedVariables()...)
	if err != nil || values["version"] == "" || values["max_sp_recursion_depth"] == "" {
		t.Errorf("%v: %v", err, values)
	}
}
