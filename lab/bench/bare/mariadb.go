package bare

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/selfsigned"
	"ha/lab/load"
	"ha/mysqlctl/gtid"
)

// mariaDB is the script for MariaDB. Unlike MySQL, MariaDB discards a replica's relay log when the replica
// gets another source, so each replica must first apply what it has received.
type mariaDB struct{}

func (mariaDB) options(s *Server) ([]string, error) {
	options := []string{
		"--gtid-strict-mode=ON", "--log-slave-updates", "--binlog-format=ROW", "--relay-log=relay", "--skip-slave-start", "--tmpdir=" + s.Dir,
	}
	if s.likeSandbox() {
		options = append(options, "--slave-parallel-threads=8", "--performance-schema=ON")
	}
	if !encrypts(s) {
		return options, nil
	}
	certificate := filepath.Join(s.Dir, "tls.pem")
	return append(options, "--ssl-cert="+certificate, "--ssl-key="+certificate), writeCertificate(certificate)
}

func encrypts(s *Server) bool { return s.likeSandbox() || s.TLS }

func (mariaDB) semisync() []string {
	return []string{
		"--read-only=ON", "--sync-relay-log=1", "--rpl-semi-sync-slave-enabled=ON", "--rpl-semi-sync-slave-kill-conn-timeout=1",
		"--rpl-semi-sync-master-wait-point=AFTER_SYNC", "--rpl-semi-sync-master-timeout=4294967295000",
	}
}

func (mariaDB) follow(ctx context.Context, s, primary *Server) error {
	change := source(primary) + ", SOURCE_SSL_VERIFY_SERVER_CERT=0"
	if !encrypts(primary) {
		change = strings.Replace(change, "SOURCE_SSL=1", "SOURCE_SSL=0", 1)
	}
	return s.Exec(ctx, change, "START REPLICA")
}

func (mariaDB) promote(ctx context.Context, rest []*Server) (*Server, error) {
	received, errs := make([]string, len(rest)), make([]error, len(rest))
	var wg sync.WaitGroup
	for i, s := range rest {
		wg.Go(func() { received[i], errs[i] = seal(ctx, s) })
	}
	wg.Wait()
	numbers := make([]uint64, len(rest))
	for i, position := range received {
		set, err := gtid.Parse(position)
		errs[i] = errors.Join(errs[i], err)
		for _, g := range set.Latest() {
			numbers[i] += g.Number
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	best := slices.Index(numbers, slices.Max(numbers))
	for i, s := range rest {
		// A CHANGE MASTER with a host resets the heartbeat period.
		steps := []string{"STOP SLAVE", fmt.Sprintf("CHANGE MASTER TO MASTER_HOST='%s', MASTER_HEARTBEAT_PERIOD=0.5", rest[best].IP), "START SLAVE"}
		if i == best {
			steps = []string{"STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL rpl_semi_sync_master_enabled=ON", "SET GLOBAL read_only=OFF"}
		}
		wg.Go(func() {
			errs[i] = drain(ctx, s, received[i])
			if errs[i] == nil {
				errs[i] = s.Exec(ctx, steps...)
			}
		})
	}
	wg.Wait()
	return rest[best], errors.Join(errs...)
}

// seal stops a replica's receiver and returns the position that it has received.
func seal(ctx context.Context, s *Server) (string, error) {
	if err := s.Exec(ctx, "STOP SLAVE IO_THREAD"); err != nil {
		return "", err
	}
	channels, err := load.Table(ctx, s.DB, "SHOW SLAVE STATUS")
	if err != nil || len(channels) == 0 {
		return "", errors.Join(fmt.Errorf("%s shows no replication", s.Name), err)
	}
	return channels[0]["Gtid_IO_Pos"], nil
}

// drain waits until a replica has applied a position.
func drain(ctx context.Context, s *Server, position string) error {
	var timedOut int
	if err := s.DB.QueryRowContext(ctx, "SELECT MASTER_GTID_WAIT('"+position+"', 30)").Scan(&timedOut); err != nil || timedOut != 0 {
		return errors.Join(fmt.Errorf("%s does not apply %s", s.Name, position), err)
	}
	return nil
}

// rejoin lets the former primary truncate its unacknowledged transactions. It needs a new server_id, or it
// would skip those of its transactions that it truncates but the new primary has.
func (m mariaDB) rejoin(ctx context.Context, _ *Cluster, old, primary *Server) error {
	old.ID += 10
	if err := old.Start(ctx, "--init-rpl-role=SLAVE"); err != nil {
		return err
	}
	if err := old.Exec(ctx, "SET GLOBAL gtid_slave_pos = @@global.gtid_binlog_pos"); err != nil {
		return err
	}
	return m.follow(ctx, old, primary)
}

// writeCertificate writes a key and its self-signed certificate, without which MariaDB 10.11 has no TLS.
func writeCertificate(path string) error {
	text, err := selfsigned.ECDSA(&x509.Certificate{Subject: pkix.Name{CommonName: "bare"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 1, 0)})
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
