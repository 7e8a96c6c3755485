// This file has the few requests and fields of the Kubernetes API that the jobs use.

package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
)

const (
	accountDir     = "/var/run/secrets/kubernetes.io/serviceaccount/"
	requestTimeout = 15 * time.Second
)

// apiServer sends requests within one namespace, as the pod's service account.
type apiServer struct {
	client         *http.Client
	url, namespace string
	tokenFile      string
}

func inCluster() (*apiServer, error) {
	ca, err := os.ReadFile(accountDir + "ca.crt")
	namespace, missing := os.ReadFile(accountDir + "namespace")
	if err = cmp.Or(err, missing); err != nil {
		return nil, coded.Usage("this pod has no service account: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &apiServer{
		client:    &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
		url:       "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		namespace: string(namespace), tokenFile: accountDir + "token",
	}, nil
}

var errNotFound = errors.New("not found")

// do sends a request for a path such as pods/db-0. A failure that may pass is of type [waiting].
func (a *apiServer) do(ctx context.Context, method, path string, in, out any) error {
	group, contentType := "/api/v1", "application/json"
	if strings.HasPrefix(path, "statefulsets") {
		group = "/apis/apps/v1"
	}
	if method == http.MethodPatch {
		contentType = "application/merge-patch+json"
	}
	var body bytes.Buffer
	token, err := os.ReadFile(a.tokenFile) // the kubelet renews it
	if err == nil && in != nil {
		err = json.NewEncoder(&body).Encode(in)
	}
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, a.url+group+"/namespaces/"+a.namespace+"/"+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", contentType)
	resp, err := a.client.Do(req)
	if err != nil {
		return waiting{"the API server does not answer", err}
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return failure(resp)
	}
	if out == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

func failure(resp *http.Response) error {
	status := struct{ Message string }{resp.Status}
	_ = json.NewDecoder(resp.Body).Decode(&status) // a proxy may send plain text
	switch code := resp.StatusCode; {
	case code == http.StatusNotFound:
		return waiting{status.Message, errNotFound}
	case code == http.StatusTooManyRequests && strings.HasSuffix(resp.Request.URL.Path, "/eviction"):
		return waiting{reason: "waiting for the disruption budget"}
	case code == http.StatusTooManyRequests, code == http.StatusConflict, code >= http.StatusInternalServerError:
		return waiting{reason: status.Message}
	}
	return coded.Failed("the API server refuses: %s", status.Message).
		WithHint("This job loses its rights when Helm times out or runs again. Repeat the Helm command with a longer --timeout.")
}

func list[T any](ctx context.Context, a *apiServer, path string) ([]T, error) {
	var reply struct{ Items []T }
	err := a.do(ctx, http.MethodGet, path, nil, &reply)
	return reply.Items, err
}

type metadata struct {
	Name            string            `json:"name,omitempty"`
	UID             string            `json:"uid,omitempty"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Generation      int               `json:"generation,omitempty"`
	Created         time.Time         `json:"creationTimestamp,omitzero"`
	Deleted         time.Time         `json:"deletionTimestamp,omitzero"`
	Labels          map[string]string `json:"labels,omitempty"`
	Annotations     map[string]string `json:"annotations,omitempty"`
}

// object is any object, with the data of a Secret.
type object struct {
	Metadata metadata          `json:"metadata"`
	Data     map[string][]byte `json:"data,omitempty"`
}

type statefulSet struct {
	Metadata metadata
	Status   struct {
		ObservedGeneration int
		UpdateRevision     string
	}
}

type pod struct {
	Metadata metadata
	Status   struct {
		PodIP, Phase                             string
		Conditions                               []struct{ Type, Message string }
		InitContainerStatuses, ContainerStatuses []containerStatus
	}
}

type containerStatus struct {
	Name             string
	Ready            bool
	State, LastState struct {
		Running, Waiting, Terminated *struct {
			Reason, Message string
			StartedAt       time.Time
		}
	}
}

// container returns the status of one of the chart's containers.
func (p *pod) container(name string) containerStatus {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if c.Name == name {
			return c
		}
	}
	return containerStatus{}
}

// problem returns what Kubernetes knows about a pod that does not run.
func (p *pod) problem() string {
	for _, c := range []containerStatus{p.container("init"), p.container("ha")} {
		if s := cmp.Or(c.State.Terminated, c.LastState.Terminated, c.State.Waiting); s != nil && !c.Ready && c.State.Running == nil {
			return s.Reason + ": " + strings.TrimSpace(s.Message)
		}
	}
	for _, c := range p.Status.Conditions {
		if c.Type == "PodScheduled" && c.Message != "" {
			return "Pending: " + c.Message
		}
	}
	return "it is starting"
}

// remove deletes exactly this pod, never its replacement. An eviction respects the disruption budget.
func (a *apiServer) remove(ctx context.Context, p metadata, evict bool) error {
	options := map[string]any{"preconditions": metadata{UID: p.UID}}
	if !evict {
		return a.do(ctx, http.MethodDelete, "pods/"+p.Name, options, nil)
	}
	return a.do(ctx, http.MethodPost, "pods/"+p.Name+"/eviction",
		map[string]any{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata{Name: p.Name}, "deleteOptions": options}, nil)
}
