// This file creates and rotates the release's Secrets. No template has them, so they outlive upgrades and uninstalls.

package kubernetes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
	"ha/commands/secret"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
)

// The suffixes of the Secrets' names.
const (
	clusterSecret    = "-cluster"
	accountSecret    = "-account"
	routerSecret     = "-router"
	monitoringSecret = "-monitoring"
)

const secretKey = "secret"

func (j *Job) secrets() wire.Secrets {
	return wire.ReadSecrets(strings.TrimSpace(string(j.state.Data[secretKey])))
}

// readSecret returns a Secret, or a new one that changeSecret will create.
func (j *Job) readSecret(ctx context.Context, suffix string) (object, error) {
	s := object{Data: map[string][]byte{}, Metadata: metadata{Name: j.Name + suffix, Annotations: map[string]string{}}}
	err := j.kube.do(ctx, http.MethodGet, "secrets/"+s.Metadata.Name, nil, &s)
	if errors.Is(err, errNotFound) {
		err = nil
	}
	return s, err
}

// changeSecret creates or changes a Secret. It fails if another writer comes between.
func (j *Job) changeSecret(ctx context.Context, suffix string, change func(*object)) error {
	s, err := j.readSecret(ctx, suffix)
	if err != nil {
		return err
	}
	change(&s)
	if s.Metadata.ResourceVersion == "" {
		err = j.kube.do(ctx, http.MethodPost, "secrets", s, nil)
	} else {
		err = j.kube.do(ctx, http.MethodPatch, "secrets/"+s.Metadata.Name, s, nil)
	}
	if err == nil && suffix == clusterSecret {
		j.state = s
	}
	return err
}

func (j *Job) record(ctx context.Context, key, value string) error {
	return j.changeSecret(ctx, clusterSecret, func(s *object) { s.Metadata.Annotations[key] = value })
}

func (s *object) setDefault(key, value string) {
	if len(s.Data[key]) == 0 {
		s.Data[key] = []byte(value)
	}
}

func (j *Job) createSecrets(ctx context.Context, fresh bool) error {
	if own := j.secrets().Uses; own != "" && len(own) < config.MinSecret {
		return coded.Usage("the secret in %s is too short", j.Name+clusterSecret).WithHint("Use the output of `ha keygen`.")
	}
	if fresh && j.Restore.S3 == "" { // first, because the pods wait only for the cluster's secret
		err := j.changeSecret(ctx, accountSecret, func(s *object) {
			s.Data["MYSQL_DATABASE"], s.Data["MYSQL_USER"] = []byte(j.Database), []byte(j.User)
			s.setDefault("MYSQL_PASSWORD", rand.Text())
		})
		if err != nil {
			return err
		}
	}
	err := j.changeSecret(ctx, clusterSecret, func(s *object) {
		s.setDefault(secretKey, wire.NewSecret())
		if fresh || len(s.Data[permitKey]) > 0 {
			s.Data[permitKey] = newPermit(j.Restore)
			j.recordOrigin(s)
		}
		s.Metadata.Annotations[generationKey] = cmp.Or(s.Metadata.Annotations[generationKey], strconv.Itoa(j.SecretGeneration))
	})
	if err != nil {
		return err
	}
	return j.deriveSecrets(ctx)
}

// deriveSecrets stores the credentials of routers and Prometheus, which do not reveal the cluster's secret.
func (j *Job) deriveSecrets(ctx context.Context) error {
	secrets := j.secrets()
	ca, err := secrets.HTTPAuthority()
	if err != nil {
		return err
	}
	return errors.Join(
		j.changeSecret(ctx, routerSecret, func(s *object) { s.Data["credential"] = []byte(wire.DeriveKeys(secrets.Uses).RouterCredential()) }),
		j.changeSecret(ctx, monitoringSecret, func(s *object) { s.Data["token"], s.Data["ca.crt"] = []byte(secrets.HTTPToken()), ca }))
}

// rotateSecret rotates the secret if the values have a later generation, or finishes an interrupted rotation.
func (j *Job) rotateSecret(ctx context.Context) (err error) {
	j.state, err = j.readSecret(ctx, clusterSecret)
	if err != nil {
		return err
	}
	generation, _ := strconv.Atoi(j.state.Metadata.Annotations[generationKey]) // 0 if it was removed
	now := j.secrets()
	if generation >= j.SecretGeneration && now.Next+now.Last == "" {
		return nil
	}
	r := secret.Rotation{Secret: now.String(), Progress: j.print,
		Agents: func(ctx context.Context, _ wire.Secrets) ([]secret.Agent, error) {
			v, err := j.observe(ctx)
			if err != nil {
				return nil, err
			}
			return secret.AgentsOf(&v.status)
		},
		Store: func(ctx context.Context, next wire.Secrets) error {
			return j.storeSecret(ctx, next, max(generation, j.SecretGeneration))
		}}
	if _, err := r.Run(ctx); err != nil {
		return waiting{"the rotation of the secret is unfinished", err}
	}
	return nil
}

// storeSecret stores one stage of a rotation. It also annotates the pods, because the kubelet then updates their files
// at once instead of within a minute.
func (j *Job) storeSecret(ctx context.Context, next wire.Secrets, generation int) error {
	err := j.changeSecret(ctx, clusterSecret, func(s *object) {
		s.Data[secretKey], s.Metadata.Annotations[generationKey] = []byte(next.String()), strconv.Itoa(generation)
	})
	if err = cmp.Or(err, j.deriveSecrets(ctx)); err != nil {
		return err
	}
	pods, err := list[pod](ctx, j.kube, "pods"+j.selector(false))
	touch := object{Metadata: metadata{Annotations: map[string]string{"ha/secret-changed": time.Now().Format(time.RFC3339Nano)}}}
	for _, p := range pods {
		_ = j.kube.do(ctx, http.MethodPatch, "pods/"+p.Metadata.Name, touch, nil) // it only saves time
	}
	return err
}

// awaitRouters waits until every router follows the primary, with the current credential.
func (j *Job) awaitRouters(ctx context.Context) error {
	pods, err := list[pod](ctx, j.kube, "pods"+j.selector(false)+url.QueryEscape(",app.kubernetes.io/component=router"))
	if err != nil {
		return err
	}
	v, err := j.observe(ctx)
	if err != nil {
		return err
	}
	pods = slices.DeleteFunc(pods, func(p pod) bool {
		return !p.Metadata.Deleted.IsZero() || p.Status.Phase == "Failed" || p.Status.Phase == "Succeeded"
	})
	if len(pods) == 0 {
		return waiting{reason: "no router has a pod: see `kubectl events`"}
	}
	for _, p := range pods {
		connected := slices.ContainsFunc(v.status.Routers, func(r api.RouterStatus) bool { return r.Name == p.Metadata.Name && r.Primary != "" })
		if !connected || !p.container("ha").Ready {
			return waiting{"the router " + p.Metadata.Name + " is not ready", errors.New(p.problem())}
		}
	}
	return nil
}
