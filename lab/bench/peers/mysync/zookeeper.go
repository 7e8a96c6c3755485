package mysync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"ha/lab/bench/bare"
)

// startZooKeeper starts ZooKeeper on the address after the servers' and returns its endpoint.
func (c *Cluster) startZooKeeper(ctx context.Context, base, zkServer string) (string, error) {
	zkServer, err := filepath.Abs(zkServer)
	if err != nil {
		return "", err
	}
	ip, err := bare.Address(base, len(c.Servers)+1)
	if err != nil {
		return "", err
	}
	dir := filepath.Join(c.Dir, "zookeeper")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	// In production ZooKeeper has its own disk; here it must not slow the servers' disk.
	settings := fmt.Sprintf("dataDir=%s\nclientPortAddress=%s\nclientPort=2181\ntickTime=100\nforceSync=no\nadmin.enableServer=false\n",
		filepath.Join(dir, "data"), ip)
	file := filepath.Join(dir, "zoo.cfg")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		return "", err
	}
	p, err := c.Run(dir, zkServer, "start-foreground", file)
	if err != nil {
		return "", fmt.Errorf("start ZooKeeper (see -zookeeper): %w", err)
	}
	endpoint := net.JoinHostPort(ip, "2181")
	var ended error
	err = bare.Await(ctx, func(ctx context.Context) error {
		if ended = p.Signal(0); ended != nil {
			ended = fmt.Errorf("ZooKeeper: %w", ended)
			return nil // no point in waiting
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return endpoint, p.Explain(errors.Join(err, ended))
}
