package compare_test

import (
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

// Otherwise the time of a comparison grows with the number of schemas times the number of all tables.
func TestDefinitionsOpenNoTablesOfOtherSchemas(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.m (id INT) ENGINE=MEMORY", "CREATE TRIGGER app.g BEFORE INSERT ON app.t FOR EACH ROW DO 0",
		"CREATE DATABASE other", "CREATE TABLE other.t (id INT)")
	r, err := p.Tables.Reader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	p.Exec("FLUSH LOCAL TABLES")
	found, err := r.Definitions(ctx, "app")
	if err != nil || found["table m"] == "" || found["trigger g"] == "" {
		t.Fatalf("definitions %v, error %v", found, err)
	}
	if open := p.Rows("SHOW OPEN TABLES FROM other"); open != "" {
		t.Errorf("these tables were opened:\n%s", open)
	}
}
