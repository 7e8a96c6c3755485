package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// clearEnvironment hides the credentials of whoever runs the test.
func clearEnvironment(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "MINIO_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
}

// fileWith returns the path of an executable file with the given text, or "" for no text.
func fileWith(t *testing.T, text string) string {
	if text == "" {
		return ""
	}
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadCredentials(t *testing.T) {
	clearEnvironment(t)
	for _, c := range []struct {
		text, cause string
		want        *Credentials
	}{
		{"[default]\nAWS_ACCESS_KEY_ID=a\naws_secret_access_key=b\naws_session_token=c", "", &Credentials{"a", "b", "c", ""}},
		{"[default]\ncredential_source = EcsContainer", "", &Credentials{Source: sourceContainer}},
		{"[default]\ncredential_process = /bin/false", "", nil},
		{"", "no such file", nil},
		{"[other]\naws_access_key_id=a", "no profile [default]", nil},
		{"[default]\naws_access_key_id=a", "only one of", nil},
		{"[default]\nregion=a", "has no aws_access_key_id", nil},
		{"[default]\ncredential_source=ec2", "must be Ec2InstanceMetadata", nil},
		{"[default]\ncredential_source=EcsContainer\nrole_arn=a", "role_arn is not supported", nil},
		{"[default]\naws_secret_access_key hunter2", "neither [PROFILE]", nil},
	} {
		got, err := ReadCredentials(fileWith(t, c.text))
		if text := fmt.Sprint(err); !reflect.DeepEqual(got, c.want) || (err == nil) != (c.cause == "") || !strings.Contains(text, c.cause) || strings.Contains(text, "hunter2") {
			t.Errorf("%q: %+v, %v", c.text, got, err)
		}
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "token")
	if got, err := ReadCredentials(""); got != nil || err != nil {
		t.Errorf("web identity: %+v, %v", got, err)
	}
}

// issuer stands in for the services that issue keys, and counts the keys. Each key is named after its service.
func issuer(issued *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		expires := time.Now().Add(time.Hour).Format(time.RFC3339)
		switch name := filepath.Base(r.URL.Path); {
		case name == "token", name == "security-credentials":
			fmt.Fprint(w, "instance")
			return
		case r.FormValue("WebIdentityToken") == "jwt":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
		case name == "expired":
			expires = "2020-01-01T00:00:00Z"
			fallthrough
		default:
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t","Expiration":%q}`, name, expires)
		}
		issued.Add(1)
	}
}

func TestRequestsAreSignedWithTheRole(t *testing.T) {
	clearEnvironment(t)
	var issued atomic.Int32
	service := httptest.NewServer(issuer(&issued))
	defer service.Close()
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", service.URL)
	t.Setenv("AWS_ENDPOINT_URL_STS", service.URL)
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, _, _ := strings.Cut(r.Header.Get("Authorization"), "/")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s+%s</Message></Error>", key, r.Header.Get("X-Amz-Security-Token"))
	}))
	defer bucket.Close()
	process := func(script string) string {
		return "[default]\ncredential_process = " + fileWith(t, "#!/bin/sh\n"+script)
	}
	for name, c := range map[string]struct {
		file, env, want string
		given           *Credentials
		issued          int32 // for two requests
	}{
		"no opt-in":        {want: "has no credentials"},
		"instance":         {file: "[default]\ncredential_source=Ec2InstanceMetadata", want: "=instance+t", issued: 1},
		"given source":     {given: &Credentials{Source: sourceInstance}, want: "=instance+t", issued: 1},
		"given keys":       {given: &Credentials{"given", "s", "t", ""}, file: "ignored", want: "=given+t"},
		"given nothing":    {given: &Credentials{}, want: "is empty"},
		"container":        {env: "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + service.URL + "/task", want: "=task+t", issued: 1},
		"renewed":          {env: "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + service.URL + "/expired", want: "=expired+t", issued: 2},
		"not in container": {given: &Credentials{Source: sourceContainer}, want: "neither AWS_CONTAINER"},
		"web identity":     {env: "AWS_WEB_IDENTITY_TOKEN_FILE=" + fileWith(t, "jwt"), want: "=web+t", issued: 1},
		"process":          {file: process(`echo '{"Version":1,"AccessKeyId":"process","SecretAccessKey":"s","SessionToken":"t"}'`), want: "=process+t"},
		"process fails":    {file: process("echo vault is sealed >&2; exit 1"), want: "vault is sealed"},
	} {
		t.Run(name, func(t *testing.T) {
			if name, value, ok := strings.Cut(c.env, "="); ok {
				t.Setenv(name, value)
			}
			s, err := Open(Config{Place: "backups", Endpoint: bucket.URL, Region: "r", CredentialsFile: fileWith(t, c.file), Credentials: c.given})
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if err := s.remove(t.Context(), "x"); !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("got %v, want %s", err, c.want)
				}
			}
			if n := issued.Swap(0); n != c.issued {
				t.Errorf("%d keys were issued, want %d", n, c.issued)
			}
		})
	}
}
