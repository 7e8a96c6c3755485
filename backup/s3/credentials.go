package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"ha/internal/coded"
)

// Values of credential_source.
const (
	sourceInstance  = "Ec2InstanceMetadata"
	sourceContainer = "EcsContainer"
)

// Credentials are static keys, or the name of the service that issues keys. They mean the same on every host.
type Credentials struct {
	AccessKeyID     string `json:"access_key_id,omitempty"`
	SecretAccessKey string `json:"secret_access_key,omitempty"`
	SessionToken    string `json:"session_token,omitempty"`
	Source          string `json:"source,omitempty"` // credential_source: Ec2InstanceMetadata or EcsContainer
}

// ReadCredentials returns the static keys or the credential_source of a file in AWS format. If file is "", it reads the
// environment and the default files. It returns nil if each host has to get its own keys, as with credential_process,
// web identity and a container's variables. It runs no program and makes no request.
func ReadCredentials(file string) (*Credentials, error) {
	found, err := findCredentials(file)
	if err != nil {
		return nil, noCredentials(file, err)
	}
	return found.shared, nil
}

func noCredentials(file string, cause error) error {
	return coded.Usage("%s has no credentials for the backup store: %w", cmp.Or(file, "the environment"), cause).
		WithHint("set backup.credentials_file to a file like ~/.aws/credentials, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
}

// origin says where keys come from. One field is set.
type origin struct {
	shared  *Credentials
	process string // credential_process
	sso     bool   // the session of `aws sso login`
	role    bool   // the role that the environment names
}

// findCredentials reads file. If that is "", it tries the environment's keys, the default files and the environment's role.
func findCredentials(file string) (origin, error) {
	if file != "" {
		return readProfile(file)
	}
	for _, env := range []credentials.Provider{&credentials.EnvAWS{}, &credentials.EnvMinio{}} {
		v, _ := env.RetrieveWithCredContext(nil) // never fails
		if v.AccessKeyID != "" || v.SecretAccessKey != "" {
			return staticKeys(v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
		}
	}
	dir := filepath.Join(homeDir(), ".aws")
	found, err := readProfile(cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(dir, "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(dir, "credentials")))
	if err != nil && (hasWebIdentity() || hasContainerRole()) {
		return origin{role: true}, nil
	}
	return found, err
}

// homeDir also works under systemd, which sets no HOME for root's services.
func homeDir() string {
	if home := os.Getenv("HOME"); home != "" {
		return home
	}
	if u, err := user.Current(); err == nil {
		return u.HomeDir
	}
	return "/"
}

func hasWebIdentity() bool { return os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" }

func hasContainerRole() bool {
	return os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "" || os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
}

func staticKeys(id, secret, token string) (origin, error) {
	if id == "" || secret == "" {
		return origin{}, errors.New("only one of the access key ID and the secret access key is set")
	}
	return origin{shared: &Credentials{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token}}, nil
}

// readProfile interprets the profile that AWS_PROFILE names. Later files override earlier ones.
func readProfile(files ...string) (origin, error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	keys := map[string]string{}
	var err error
	for _, file := range files {
		var more map[string]string
		more, err = readSection(file, name)
		maps.Copy(keys, more)
	}
	id, secret, source := keys["aws_access_key_id"], keys["aws_secret_access_key"], keys["credential_source"]
	switch {
	case id != "" || secret != "":
		return staticKeys(id, secret, keys["aws_session_token"])
	case keys["sso_role_name"] != "":
		return origin{sso: true}, nil
	case keys["credential_process"] != "":
		return origin{process: keys["credential_process"]}, nil
	case keys["role_arn"] != "":
		return origin{}, errors.New("role_arn is not supported; use credential_process to assume another role")
	case source != "":
		return origin{shared: &Credentials{Source: source}}, checkSource(source)
	case err != nil:
		return origin{}, err
	}
	return origin{}, fmt.Errorf("profile [%s] has no aws_access_key_id, credential_source or credential_process", name)
}

func checkSource(source string) error {
	if source != sourceInstance && source != sourceContainer {
		return fmt.Errorf("credential_source is %q, but must be %s or %s", source, sourceInstance, sourceContainer)
	}
	return nil
}

// readSection returns the settings of one profile, with their names in lower case.
func readSection(file, profile string) (map[string]string, error) {
	parsed, err := ini.LoadSources(ini.LoadOptions{InsensitiveKeys: true}, file)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, err
	} else if err != nil { // the parser's message quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s has a line that is neither [PROFILE] nor NAME = VALUE", file)
	}
	for _, name := range []string{profile, "profile " + profile} {
		if section, err := parsed.GetSection(name); err == nil {
			return section.KeysHash(), nil
		}
	}
	return nil, fmt.Errorf("%s has no profile [%s]; rename its profile or set AWS_PROFILE", file, profile)
}
