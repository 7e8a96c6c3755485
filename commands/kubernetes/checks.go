// This file refuses values that do not suit what the release has already.

package kubernetes

import (
	"cmp"
	"context"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/memory"
	"ha/internal/size"
)

// fresh reports whether the release has no volumes, or only those that `kubectl apply` has created together with this job.
func (v *view) fresh(volumes []object, state *object) bool {
	set, first := v.servers.Metadata, v.pods[v.Members[0]]
	return len(volumes) == 0 || set.Annotations[checksumKey] == v.Checksum && set.UID != state.Metadata.Annotations[serversKey] && len(v.agents) == 0 &&
		(first == nil || !first.initialized) && !slices.ContainsFunc(volumes, func(c object) bool { return c.Metadata.Created.Before(set.Created) })
}

// checkValues makes the checks that need no cluster. memoryLimit is 0 if there is none.
func (r *Release) checkValues(memoryLimit int64) error {
	pool := r.options().Text("innodb_buffer_pool_size")
	var spare int64
	if len(r.Backup) > 0 {
		spare = memory.TemporaryServer
	}
	n, err := size.Parse(regexp.MustCompile(`[KMGT]$`).ReplaceAllString(strings.ToUpper(pool), "${0}iB"))
	if err == nil && memoryLimit > 0 && (n >= memoryLimit || n+spare > memoryLimit) {
		return coded.Usage("innodb_buffer_pool_size (%s) does not fit into resources.limits.memory", pool).
			WithHint("Leave about a quarter of the memory for the rest, and another %s for the second mysqld of a backup.", size.Text(memory.TemporaryServer))
	}
	if len(r.Backup) == 0 {
		return nil
	}
	_, err = new(config.Config).WithSharedBackup(r.Backup)
	return cmp.Or(err, config.CheckMinutes(r.Backup))
}

// checkChange compares the values with a release that is not fresh.
func (v *view) checkChange(volumes []object, state *object) error {
	startOver := "To discard all data instead: helm uninstall " + v.Name + "; kubectl delete pvc -l app.kubernetes.io/instance=" + v.Name
	otherRestore := state.Metadata.Annotations[restoreKey] != v.Restore.encode()
	reinstalls := v.servers.Metadata.UID == "" && len(state.Data[permitKey]) == 0
	switch {
	case len(state.Data[secretKey]) == 0, v.wrongSecret && len(v.agents) == 0:
		return coded.Refused(coded.CodeWrongSecret, "the Secret %s does not have the secret of the existing cluster", state.Metadata.Name).
			WithHint("Put it back, and raise secretGeneration to change it. If it is lost, see \"Secrets\" in docs/start/kubernetes.md.")
	case len(state.Data[permitKey]) > 0 && otherRestore:
		return coded.Refused(coded.CodeNotEmpty, "the pods of %s have begun with other values of restore, and go on with those", v.Name).
			WithHint("%s", startOver)
	case v.Restore.S3 != "" && (otherRestore || reinstalls):
		return coded.Refused(coded.CodeNotEmpty, "%s has volumes already, which a restore never replaces", v.Name).
			WithHint("To keep its data, remove restore from the values. %s", startOver)
	case !slices.ContainsFunc(volumes, func(c object) bool { return !v.surplus(strings.TrimPrefix(c.Metadata.Name, "data-")) }):
		return coded.Refused(coded.CodeNotEmpty, "only volumes of former members are left, such as %s", volumes[0].Metadata.Name).
			WithHint("Copy from them what you need. %s", startOver)
	}
	if err := checkDataOptions(state.Data[dataOptionsKey], v.options()); err != nil {
		return err
	}
	if storage := v.servers.Metadata.Annotations[storageKey]; storage != "" && storage != v.Storage {
		return coded.Usage("Kubernetes cannot change the storage of the StatefulSet %s", v.Name).WithHint("See \"Update\" in docs/start/kubernetes.md.")
	}
	return v.checkMembers()
}

// checkMembers refuses to remove a member before the one that is meant to take its place has joined.
func (v *view) checkMembers() error {
	leaves := slices.IndexFunc(v.status.Nodes, func(n api.NodeStatus) bool { return v.surplus(n.Name) && v.pods[n.Name] != nil })
	for _, name := range v.Members {
		if leaves >= 0 && !v.isMember(name) {
			return coded.Refused(coded.CodeNeeded, "%s would leave before %s has joined", v.status.Nodes[leaves].Name, name).
				WithHint("Add members with one Helm command, and remove others with the next.")
		}
	}
	return nil
}

// check refuses unsuitable values, and otherwise creates the missing Secrets.
func (j *Job) check(ctx context.Context) error {
	limit, _ := strconv.ParseInt(os.Getenv("HA_MEMORY_LIMIT"), 10, 64) // unset without a limit
	if err := j.checkValues(limit); err != nil {
		return err
	}
	v, volumes, err := j.load(ctx)
	if err != nil {
		return err
	}
	if len(v.agents) == 0 && slices.ContainsFunc(volumes, func(c object) bool { return !c.Metadata.Deleted.IsZero() }) {
		return waiting{reason: "volumes are being deleted"}
	}
	fresh := v.fresh(volumes, &j.state)
	if !fresh {
		if v.status.Primary != "" {
			if err := j.recordCluster(ctx, v); err != nil {
				return err
			}
		}
		if err := v.checkChange(volumes, &j.state); err != nil {
			return err
		}
	}
	return j.createSecrets(ctx, fresh)
}

// recordCluster notes that the pods have begun, and that they have a cluster, so that they never start another.
func (j *Job) recordCluster(ctx context.Context, v *view) error {
	uid, formed := v.servers.Metadata.UID, v.status.Primary != "" && len(j.state.Data[permitKey]) > 0
	if uid == "" || uid == j.state.Metadata.Annotations[serversKey] && !formed {
		return nil
	}
	return j.changeSecret(ctx, clusterSecret, func(s *object) {
		s.Metadata.Annotations[serversKey] = uid
		if formed {
			s.Data[permitKey] = []byte{}
		}
	})
}
