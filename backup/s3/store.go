// Package s3 keeps backups and binary logs in a store that speaks S3. A backup is
// there when its manifest is, which comes last and goes first.
package s3

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"ha/coded"
)

// Scheme is what the name of a backup in a store begins with.
const Scheme = "s3://"

const (
	logsDir = "binlogs"
	// completeDir has an archive.Complete for each archive. Earlier releases take all in logsDir for logs.
	completeDir = "complete"
	sumKey      = "Sha256" // of an object's own data
	endKey      = "Last-Commit"
	tries       = 5 // of a request
)

// Config says where a store is.
type Config struct {
	Place           string // BUCKET/PREFIX
	Endpoint        string // URL of the server
	Region          string // "": the server says it
	CredentialsFile string // AWS's format; "": the environment has them, or the usual file
}

// Store is a part of a bucket.
type Store struct {
	client         *minio.Client
	creds          *credentials.Credentials
	file           string // that has them; "": the environment
	bucket, prefix string // the prefix ends with a slash, if there is one
}

// Open connects to nothing yet.
func Open(c Config) (*Store, error) { return open(c, nil) }

// open uses the library's own transport if transport is nil.
func open(c Config, transport http.RoundTripper) (*Store, error) {
	at, err := url.Parse(c.Endpoint)
	if err != nil || at.Host == "" {
		return nil, coded.Usage("%q is no address of a store", c.Endpoint).WithHint(`set backup.endpoint to something like "https://s3.example.com"`)
	}
	creds := credentialsOf(c.CredentialsFile)
	client, err := minio.New(at.Host, &minio.Options{Creds: creds, Secure: at.Scheme == "https", Region: c.Region, MaxRetries: tries, Transport: transport})
	if err != nil {
		return nil, coded.Usage("store %s: %w", c.Endpoint, err)
	}
	client.SetS3EnableDualstack(strings.Contains(at.Host, ".dualstack.")) // by default it replaces the configured host
	client.SetAppInfo("ha", "1")
	s := &Store{client: client, creds: creds, file: c.CredentialsFile}
	s.bucket, s.prefix, _ = strings.Cut(strings.Trim(strings.TrimPrefix(c.Place, Scheme), "/"), "/")
	if s.prefix != "" {
		s.prefix += "/"
	}
	return s, nil
}

// credentialsOf never asks a server for them.
func credentialsOf(file string) *credentials.Credentials {
	from := []credentials.Provider{&credentials.FileAWSCredentials{Filename: file}}
	if file == "" {
		from = append([]credentials.Provider{&credentials.EnvAWS{}, &credentials.EnvMinio{}}, from...)
	}
	return credentials.NewChainCredentials(from)
}

// allowed sees that there are credentials. They may come, or be replaced, while an agent runs.
func (s *Store) allowed() error {
	if v, err := s.creds.GetWithContext(nil); err == nil && v.AccessKeyID != "" {
		return nil
	}
	return coded.Usage("%s has no credentials for the store of backups", cmp.Or(s.file, "the environment")).
		WithHint("set backup.credentials_file to a file like ~/.aws/credentials, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
}

// String is the store as people name it.
func (s *Store) String() string { return Scheme + path.Join(s.bucket, s.prefix) }

func (s *Store) where(name string) string { return Scheme + path.Join(s.bucket, s.prefix, name) }

// failed says of what store an error is, and what a person can do.
func (s *Store) failed(doing string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	e := coded.Failed("%s %s: %w", doing, s, err)
	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchBucket:
		return e.WithHint("make the bucket, or correct backup.s3")
	case minio.AccessDenied, "InvalidAccessKeyId", "SignatureDoesNotMatch":
		return e.WithHint("see that the credentials are right and may list, read, write and delete there")
	}
	return e
}

// object is one in a store, with its name below the prefix.
type object struct {
	name string
	size int64
	at   time.Time
}

// list gives what is below a directory of the store.
func (s *Store) list(ctx context.Context, dir string) ([]object, error) {
	if err := s.allowed(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing after an error
	var out []object
	for o := range s.client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + dir, Recursive: true}) {
		if o.Err != nil {
			return nil, s.failed("list", o.Err)
		}
		if !strings.HasSuffix(o.Key, "/") { // what some servers have for directories
			out = append(out, object{strings.TrimPrefix(o.Key, s.prefix), o.Size, o.LastModified})
		}
	}
	return out, ctx.Err()
}

func (s *Store) get(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, s.failed("read", err)
	}
	return o, nil
}

// put stores what r has. The server compares each part with its MD5.
func (s *Store) put(ctx context.Context, name string, r io.Reader, size int64, notes map[string]string) error {
	ctx, alive := whileMoving(ctx)
	defer alive.stop()
	opts := minio.PutObjectOptions{UserMetadata: notes, SendContentMd5: true}
	var err error
	if size > minPart && s3utils.IsGoogleEndpoint(*s.client.EndpointURL()) {
		err = s.putParts(ctx, s.prefix+name, alive.reader(r), size, opts)
	} else {
		_, err = s.client.PutObject(ctx, s.bucket, s.prefix+name, alive.reader(r), size, opts)
	}
	return s.failed("write to", alive.because(err))
}

func (s *Store) remove(ctx context.Context, name string) error {
	return s.failed("delete in", s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
}

// note reads one of the notes that were put with an object; "": it has none.
func (s *Store) note(ctx context.Context, name, key string) (string, error) {
	o, err := s.client.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return "", s.failed("read", err)
	}
	for k, v := range o.UserMetadata { // servers write them in their own ways
		if strings.EqualFold(k, key) {
			return v, nil
		}
	}
	return "", nil
}
