// Package galera runs three MariaDB servers with Galera, for comparison.
package galera

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/lab/bench/bare"
	"ha/lab/stage"
)

// Provider is the library of Debian's package galera-4.
const Provider = "/usr/lib/galera/libgalera_smm.so"

// Tuned are the provider's options that detect a failed node within a second.
const Tuned = "evs.keepalive_period=PT0.25S;evs.inactive_check_period=PT0.1S;evs.suspect_timeout=PT1S;evs.join_retrans_period=PT0.25S"

// Unsynced are the server's options for commits without a binary log and without a sync.
var Unsynced = []string{"--skip-log-bin", "--innodb-flush-log-at-trx-commit=0"}

// New starts a cluster in the network that follows base, a sandbox's base address. Only its first server is writable.
// The nodes begin as copies of each other, and cannot transfer a whole state.
func New(ctx context.Context, base string, settings bare.Settings, providerOptions string) (*bare.Cluster, error) {
	if _, err := os.Stat(Provider); err != nil {
		return nil, fmt.Errorf("install the package galera-4: %w", err)
	}
	dir, err := os.MkdirTemp("", "ha-galera-")
	if err != nil {
		return nil, err
	}
	c := &bare.Cluster{Dir: dir}
	if err := start(ctx, c, base, settings, providerOptions); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func start(ctx context.Context, c *bare.Cluster, base string, settings bare.Settings, providerOptions string) error {
	template := filepath.Join(c.Dir, "template")
	mysqld, err := bare.Template(ctx, template)
	if err != nil {
		return err
	}
	ips := make([]string, 3)
	for i := range ips {
		ips[i], err = bare.Address(base, i+1)
		if err != nil {
			return err
		}
	}
	for i, ip := range ips {
		name := fmt.Sprintf("w%d", i+1)
		s := &bare.Server{Name: name, Mysqld: mysqld, Dir: filepath.Join(c.Dir, name), IP: ip, ID: i + 1, Settings: settings}
		s.Options = slices.Concat(options(ip, ips, providerOptions), settings.Options)
		c.Servers = append(c.Servers, s)
		s.Env = []string{"PATH=" + c.Dir + ":" + os.Getenv("PATH")}
		if err := os.MkdirAll(s.Dir, 0o700); err != nil {
			return err
		}
	}
	first := c.Servers[0]
	if err := errors.Join(sandbox.CopyData(template, first.Data()),
		os.WriteFile(filepath.Join(c.Dir, "wsrep_sst_position"), []byte(noTransfer), 0o700)); err != nil {
		return err
	}
	if err := join(ctx, first, 1, "--wsrep-new-cluster"); err != nil {
		return err
	}
	err = first.Exec(ctx, "CREATE DATABASE app", "CREATE USER app@'%' IDENTIFIED BY 'app'", "GRANT ALL ON app.* TO app@'%'", "SHUTDOWN")
	if err != nil {
		return err
	}
	err = first.Ended(ctx)
	for _, s := range c.Servers[1:] {
		err = errors.Join(err, sandbox.CopyData(first.Data(), s.Data()))
	}
	if err == nil {
		err = join(ctx, first, 1, "--wsrep-new-cluster")
	}
	for i := 1; i < len(c.Servers) && err == nil; i++ {
		err = join(ctx, c.Servers[i], i+1, "--read-only=ON")
	}
	return err
}

// noTransfer is a method of state transfer for nodes that have the data already. The donor only tells its position.
const noTransfer = `#!/bin/sh
note=$(dirname "$0")/position
while [ $# -gt 1 ]; do
	case $1 in --role | --gtid | --address) eval "${1#--}=\$2" ;; esac
	shift
done
if [ "$role" = donor ]; then
	echo "$gtid 0" >"$note"
	printf 'continue\ndone %s\n' "$gtid"
else
	echo "ready $address"
	timeout 30 sh -c 'until [ -s "$0" ]; do sleep 0.05; done' "$note" && cat "$note" && rm "$note"
fi
`

// join starts a server, and waits until it is a synced node of a cluster of that size.
func join(ctx context.Context, s *bare.Server, size int, option string) error {
	if err := s.Start(ctx, option); err != nil {
		return err
	}
	if err := stage.Await(ctx, 30*time.Second, func(ctx context.Context) error { return checkSynced(ctx, s, size) }); err != nil {
		return fmt.Errorf("%w\n%s", err, s.LogTail())
	}
	return nil
}

func options(ip string, all []string, providerOptions string) []string {
	addresses := fmt.Sprintf("gmcast.listen_addr=tcp://%[1]s:4567;ist.recv_bind=%[1]s", ip)
	return []string{
		"--wsrep-on=ON", "--wsrep-provider=" + Provider, "--wsrep-provider-options=" + strings.TrimSuffix(addresses+";"+providerOptions, ";"),
		"--wsrep-cluster-address=gcomm://" + strings.Join(all, ","), "--wsrep-node-address=" + ip,
		"--wsrep-sst-method=position", "--wsrep-slave-threads=8", "--innodb-autoinc-lock-mode=2", "--gtid-strict-mode=OFF",
	}
}

func checkSynced(ctx context.Context, s *bare.Server, size int) error {
	var found string
	err := s.DB.QueryRowContext(ctx, "SELECT GROUP_CONCAT(VARIABLE_VALUE ORDER BY VARIABLE_NAME) FROM information_schema.GLOBAL_STATUS"+
		" WHERE VARIABLE_NAME IN ('wsrep_cluster_size', 'wsrep_local_state_comment')").Scan(&found)
	if want := fmt.Sprintf("%d,Synced", size); err == nil && found != want {
		err = fmt.Errorf("%s shows %s instead of %s", s.Name, found, want)
	}
	return err
}
