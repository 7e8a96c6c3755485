package s3

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"ha/internal/coded"
)

// issueTimeout is how long a service or a program may take to issue keys.
const issueTimeout = 30 * time.Second

// provider gets the keys that sign requests. Temporary keys are kept for 80% of their lifetime. Others are read for
// each request, so a changed file takes effect at once.
type provider struct {
	credentials.Expiry
	given *Credentials // replaces the file and the environment
	file  string
}

func (p *provider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{})
}

func (p *provider) RetrieveWithCredContext(cc *credentials.CredContext) (v credentials.Value, err error) {
	from := origin{shared: p.given}
	if p.given == nil {
		if from, err = findCredentials(p.file); err != nil {
			return v, noCredentials(p.file, err)
		}
	}
	ctx, cancel := context.WithTimeout(cmp.Or(cc.Context, context.Background()), issueTimeout)
	defer cancel()
	switch c := from.shared; {
	case from.process != "":
		v, err = processKeys(ctx, from.process)
	case from.sso:
		v, err = (&credentials.FileAWSCredentials{Filename: p.file}).RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
	case from.role:
		v, err = roleKeys(ctx, "")
	case c.Source != "":
		v, err = roleKeys(ctx, c.Source)
	default:
		v = credentials.Value{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken}
	}
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("the access key ID or the secret access key is empty")
	}
	if err != nil {
		return v, coded.Usage("get credentials for the backup store: %w", err).
			WithHint("check that this host has the role, or can run the program, that provides the credentials")
	}
	v.SignerType = credentials.SignatureV4
	p.SetExpiration(v.Expiration, credentials.DefaultExpiryWindow)
	return v, nil
}

// roleKeys gets the keys of this host's role. The cases are in the library's order, which ends with the instance
// metadata service. That service is asked only if source names it.
func roleKeys(ctx context.Context, source string) (credentials.Value, error) {
	// A proxy would see the keys, or answer with those of its own host.
	iam := credentials.IAM{Client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	var kind string
	switch {
	case hasWebIdentity():
		kind, iam.Endpoint, iam.Client = "web identity", os.Getenv("AWS_ENDPOINT_URL_STS"), http.DefaultClient
	case hasContainerRole():
		kind = "container role"
	case source == sourceInstance:
		kind, iam.Endpoint = "instance role", strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	default:
		return credentials.Value{}, cmp.Or(checkSource(source),
			errors.New("neither AWS_CONTAINER_CREDENTIALS_RELATIVE_URI nor AWS_CONTAINER_CREDENTIALS_FULL_URI is set"))
	}
	v, err := iam.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
	if err != nil {
		return v, fmt.Errorf("%s: %w", kind, err)
	}
	return v, nil
}

// processKeys runs a credential_process. The library would run it without a deadline, drop its error message, and
// refuse a command without arguments.
func processKeys(ctx context.Context, command string) (v credentials.Value, err error) {
	args := strings.Fields(command)
	if len(args) == 0 {
		return v, errors.New("credential_process is empty")
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		return v, fmt.Errorf("credential_process %s: %w: %.300q", args[0], cmp.Or(ctx.Err(), err), bytes.TrimSpace(stderr.Bytes()))
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return v, fmt.Errorf("credential_process %s printed invalid JSON: %w", args[0], err)
	}
	return v, nil
}
