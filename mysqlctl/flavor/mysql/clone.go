package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"syscall"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

type cloningPart struct{}

func (cloningPart) CloneRemote(src flavor.Source, dataDir string, limit int64) (setup, clone string) {
	tune := "ON"
	if limit > 0 { // autotuning would add threads to speed up the clone, which defeats the limit
		tune = "OFF"
	}
	mib := (limit + 1<<20 - 1) >> 20
	setup = fmt.Sprintf("SET GLOBAL clone_valid_donor_list = %s, GLOBAL clone_max_data_bandwidth = %d, GLOBAL clone_autotune_concurrency = %s",
		flavor.Quote(fmt.Sprintf("%s:%d", src.Host, src.Port)), mib, tune)
	require := "REQUIRE SSL"
	if src.NoTLS {
		require = "REQUIRE NO SSL"
	}
	return setup, fmt.Sprintf("CLONE INSTANCE FROM %s@%s:%d IDENTIFIED BY %s DATA DIRECTORY = %s %s",
		flavor.Quote(src.User), flavor.Quote(src.Host), src.Port, flavor.Quote(src.Password), flavor.Quote(dataDir), require)
}

func (cloningPart) CloneLocal(dataDir string) string {
	return "CLONE LOCAL DATA DIRECTORY = " + flavor.Quote(dataDir)
}

func (cloningPart) CloneProgress(ctx context.Context, q flavor.Querier) (flavor.CloneProgress, error) {
	var at flavor.CloneProgress
	err := q(ctx, func(rows *sql.Rows) error {
		at = flavor.CloneProgress{}
		for rows.Next() {
			var stage, state string
			var estimate, done, network, speed int64
			if err := rows.Scan(&stage, &state, &estimate, &done, &network, &speed); err != nil {
				return err
			}
			at.Estimate += estimate
			at.Done += done
			at.Network += network
			if state != "Not Started" {
				at.Stage = stage
				at.State = state
				at.Speed = speed
			}
		}
		return nil
	}, "SELECT STAGE, STATE, ESTIMATE, DATA, NETWORK, DATA_SPEED FROM performance_schema.clone_progress ORDER BY BEGIN_TIME IS NULL, BEGIN_TIME")
	return at, err
}

// errCloneDonor is the number of the error with which CLONE reports a failure on the donor.
const errCloneDonor = 3862

var (
	// donorNumber matches the donor's error number in the text of errCloneDonor.
	donorNumber = regexp.MustCompile(`\b\d{4,5}\b`)
	// systemNumber matches the operating system's error number in a message about a file.
	systemNumber = regexp.MustCompile(`(?i)\berr(?:no|code): ?(\d+)\b`)
)

func (cloningPart) ClassifyClone(err error) flavor.Class {
	var my *mysql.MySQLError
	if !errors.As(err, &my) {
		return flavor.NoError
	}
	if m := systemNumber.FindStringSubmatch(my.Message); m != nil && m[1] == strconv.Itoa(int(syscall.ENOSPC)) {
		return flavor.DiskFull
	}
	n := int(my.Number)
	if n == errCloneDonor {
		n, _ = strconv.Atoi(donorNumber.FindString(my.Message))
	}
	return cmp.Or(flavor.ClassifyNumber(n), flavor.OtherError)
}

func (cloningPart) KeyringKeys(ctx context.Context, q flavor.Querier) ([]string, error) {
	return flavor.Column[string](ctx, q, "SELECT KEY_ID FROM performance_schema.keyring_keys")
}
