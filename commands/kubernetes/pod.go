// This file prepares a pod's volume before its agent starts. It needs neither the API server nor, for a member, DNS.

package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"ha/api"
	"ha/backup"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/option"
	"ha/xtra"
)

// Restore names the backups from which a new cluster starts.
type Restore struct {
	S3       string `json:"s3,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Region   string `json:"region,omitempty"`
	Until    string `json:"until,omitempty"`
	History  string `json:"history,omitempty"`
	Replace  bool   `json:"replace,omitempty"`
	Fallback bool   `json:"fallback,omitempty"`
}

// encode returns the stored form. It omits empty fields, so that a later release can add one.
func (r Restore) encode() string {
	text, _ := json.Marshal(r) // these types always encode
	return string(text)
}

// InitPod lets a removed member join again. No cluster is created until all agents run, so the first pod decides
// whether a new one may begin, and restores its backup.
func InitPod(ctx context.Context, r Release, c *config.Config, out io.Writer) error {
	if !c.Witness { // `kubectl apply` changes the StatefulSet even if the first job refuses the values
		if err := checkDataOptions(mounted(c, dataOptionsKey), option.Parse(c.MySQL.Options)); err != nil {
			return err
		}
	}
	j := &Job{Release: r, out: out}
	if statefile.Peers.In(c.DataDir).Marked() {
		others := survey(ctx, c.Secret, otherPods(ctx, c))
		return j.forgetRemoval(c, &others.status)
	}
	if place := (xtra.Place{DataDir: c.MySQL.DataDir}); c.Name != r.Members[0] ||
		fsutil.Exists(filepath.Join(place.DataDir, backup.RestoredFile)) && !place.Interrupted() {
		return nil
	}
	return j.run(ctx, func(ctx context.Context) error {
		permitted := permits(mounted(c, permitKey), r.Restore)
		if permitted && r.Restore.S3 == "" {
			return nil
		}
		others := survey(ctx, c.Secret, otherPods(ctx, c))
		if len(others.agents) > 0 { // only this pod's volume was lost
			return rememberCluster(c, others.agents)
		}
		for _, name := range r.Members[1:] {
			if !slices.ContainsFunc(others.pings, func(p api.Ping) bool { return p.Name == name }) {
				return waiting{reason: "waiting for " + name + ", which may have the cluster's data"}
			}
		}
		if !permitted {
			return coded.Refused(coded.CodeNoData, "all volumes of %s are empty, but the release is not new", r.Name).
				WithHint("If it never had data, repeat the Helm command. " +
					"Otherwise run `helm uninstall`, delete the empty claims, and install again, with restore if you have backups.")
		}
		cmd := r.Restore.command(ctx)
		cmd.Stdout, cmd.Stderr = out, out
		return cmd.Run()
	})
}

// mounted returns a key of the cluster's Secret.
func mounted(c *config.Config, key string) []byte {
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(c.SecretPath), key)) // missing in a Secret that the user has made
	return text
}

// rememberCluster keeps the agent from creating a cluster, even if the members that have just answered are lost too.
func rememberCluster(c *config.Config, agents []string) error {
	text, err := json.Marshal(agents)
	return errors.Join(err, os.MkdirAll(c.DataDir, 0o700), statefile.Peers.In(c.DataDir).Write(text))
}

// otherPods returns the other agents' addresses, as far as DNS knows them.
func otherPods(ctx context.Context, c *config.Config) (addresses []string) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	for _, entry := range c.Join {
		name, port, _ := net.SplitHostPort(config.WithPort(entry, config.DefaultPort))
		ips, _ := net.DefaultResolver.LookupHost(ctx, name) // none while the first pods start
		for _, ip := range ips {
			addresses = append(addresses, net.JoinHostPort(ip, port))
		}
	}
	return slices.DeleteFunc(addresses, func(addr string) bool { return addr == c.Advertise })
}

// forgetRemoval sets the state of a removed agent aside. The node then joins as a new member, with its old data.
func (j *Job) forgetRemoval(c *config.Config, status *api.Status) error {
	id, _, _ := statefile.NodeID.In(c.DataDir).Read() // the agent reports a missing or damaged file
	cluster, _ := host.ClusterOfData(c.MySQL.DataDir)
	if len(id) == 0 || j.surplus(c.Name) || !removed(status, cmp.Or(cluster, status.Cluster), id) {
		return nil
	}
	j.print("this node was removed from the cluster, and joins it again")
	aside := c.DataDir + ".removed"
	return errors.Join(os.RemoveAll(aside), os.Rename(c.DataDir, aside), fsutil.SyncDir(filepath.Dir(aside)))
}

func (r Restore) command(ctx context.Context) *exec.Cmd {
	const files = "/run/secrets/restore/"
	cmd := self(ctx, "restore", "--found", "--replace="+strconv.FormatBool(r.Replace), "--fallback="+strconv.FormatBool(r.Fallback))
	for flag, value := range map[string]string{"--until": r.Until, "--history": r.History, "--identity": ifExists(files + "identity")} {
		if value != "" {
			cmd.Args = append(cmd.Args, flag, value)
		}
	}
	cmd.Env = append(config.Environ(), "HA_CFG_BACKUP_S3="+r.S3, "HA_CFG_BACKUP_ENDPOINT="+r.Endpoint, "HA_CFG_BACKUP_REGION="+r.Region,
		"HA_CFG_BACKUP_CREDENTIALS_FILE="+ifExists(files+"credentials"))
	return cmd
}
