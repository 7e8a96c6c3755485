package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ha/lab/stage"
)

const (
	driverModule = "github.com/go-sql-driver/mysql"
	// excluded dials an address on the Internet instead of the server.
	excluded = "^TestConnectorReturnsTimeout$"
)

var (
	resultLine = regexp.MustCompile(`(?m)^\s*--- (PASS|FAIL|SKIP): (\S+)`)
	lastLine   = regexp.MustCompile(`(?m)^(PASS|FAIL)$`)
)

// results maps each test and subtest to PASS, FAIL or SKIP.
type results map[string]string

// compareSuite runs go-sql-driver's tests directly and through the router, and returns the differences.
func compareSuite(ctx context.Context, st *stage.Stage, routerAddr, tests string) error {
	program := filepath.Join(st.Dir, "driver.test")
	build := stage.Command(ctx, "go", "test", "-c", "-vet=off", "-o", program, driverModule)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if _, err := stage.Output(build); err != nil {
		return err
	}
	primary, err := st.HealthyPrimary(ctx)
	if err != nil {
		return err
	}
	direct, err := runSuite(ctx, st, program, tests, "direct", primary.MySQL)
	if err != nil {
		return err
	}
	routed, err := runSuite(ctx, st, program, tests, "router", routerAddr)
	if err != nil {
		return err
	}
	all := maps.Clone(direct)
	maps.Copy(all, routed)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case direct[name] != routed[name]:
			errs = append(errs, fmt.Errorf("%s: %s directly, %s through the router", name, cmp.Or(direct[name], "not run"), cmp.Or(routed[name], "not run")))
		case direct[name] != "PASS":
			fmt.Printf("%s: %s on both paths\n", name, direct[name])
		}
	}
	fmt.Printf("go-sql-driver: %d of %d results differ\n", len(errs), len(all))
	return errors.Join(errs...)
}

// runSuite runs the tests with a new account and schema, and saves their output in artifacts.
func runSuite(ctx context.Context, st *stage.Stage, program, tests, path, addr string) (results, error) {
	login, err := st.NewLogin(ctx, addr, "suite_"+path)
	if err != nil {
		return nil, err
	}
	// TestConcurrent exhausts max_connections, and accepts only the form of error 1040 that an administrator gets.
	err = st.Exec(ctx, "DROP DATABASE IF EXISTS gotest", "CREATE DATABASE gotest", "GRANT ALL ON gotest.* TO "+login.User,
		"GRANT SELECT ON performance_schema.* TO "+login.User, "GRANT SUPER ON *.* TO "+login.User)
	if err != nil {
		return nil, err
	}
	cmd := stage.Command(ctx, program, "-test.v", "-test.timeout=10m", "-test.skip="+excluded, "-test.run="+tests)
	cmd.Env = append(os.Environ(), "MYSQL_TEST_PROT=tcp", "MYSQL_TEST_ADDR="+addr, "MYSQL_TEST_USER="+login.User,
		"MYSQL_TEST_PASS="+login.Password, "MYSQL_TEST_DBNAME=gotest", "MYSQL_TEST_CONCURRENT=1")
	out, exit := cmd.CombinedOutput()
	log := filepath.Join("artifacts", "go-sql-driver-"+path+".log")
	if err := errors.Join(os.MkdirAll(filepath.Dir(log), 0o755), os.WriteFile(log, out, 0o644)); err != nil {
		return nil, err
	}
	found, counts := results{}, map[string]int{}
	for _, match := range resultLine.FindAllStringSubmatch(string(out), -1) {
		found[match[2]] = match[1]
		counts[match[1]]++
	}
	fmt.Printf("go-sql-driver, %s: %d passed, %d failed, %d skipped (%s)\n", path, counts["PASS"], counts["FAIL"], counts["SKIP"], log)
	switch {
	case !lastLine.Match(out):
		return nil, errors.Join(fmt.Errorf("the tests did not finish: see %s", log), exit)
	case len(found) == 0:
		return nil, fmt.Errorf("no test matches %q", tests)
	case strings.Contains(string(out), "MySQL server not running"):
		return nil, fmt.Errorf("the tests did not reach %s: see %s", addr, log)
	}
	return found, nil
}
