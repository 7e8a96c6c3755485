// Package s3 stores backups and binary logs in S3-compatible storage. A backup exists when its manifest does: the
// manifest is written last and removed first. Start at store.go, which has the client.
// backup/scheduler decides what to upload and when.
package s3

import (
	"bytes"
	"context"
	"encoding/json"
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

	"ha/internal/coded"
)

// Scheme is the prefix of an object store URL.
const Scheme = "s3://"

const (
	logsDir = "binlogs"
	// completeDir holds each archive's archive.Complete. Older releases would mistake these files for logs in logsDir.
	completeDir = "complete"
	sumKey      = "Sha256" // metadata key for an object's checksum
	tries       = 5        // maximum attempts for each request
)

// Config holds the address and credentials of an object store.
type Config struct {
	Place           string // BUCKET/PREFIX
	Endpoint        string // URL of the server
	Region          string // if empty, the region is requested from the server
	CredentialsFile string // in AWS format; "" uses the environment or the default file

	Credentials *Credentials // if not nil, used instead of the file and the environment
}

// Store holds backups and binary logs under one prefix of an S3 bucket.
type Store struct {
	client         *minio.Client
	creds          *credentials.Credentials
	bucket, prefix string // a non-empty prefix ends with a slash
}

// Open returns a Store without connecting to it.
func Open(c Config) (*Store, error) { return open(c, nil) }

// open creates a Store. If transport is nil, the minio library's default HTTP transport is used.
func open(c Config, transport http.RoundTripper) (*Store, error) {
	at, err := url.Parse(c.Endpoint)
	if err != nil || at.Host == "" {
		return nil, coded.Usage("%q is not a valid S3 endpoint", c.Endpoint).WithHint(`set backup.endpoint to something like "https://s3.example.com"`)
	}
	creds := credentials.New(&provider{given: c.Credentials, file: c.CredentialsFile})
	client, err := minio.New(at.Host, &minio.Options{Creds: creds, Secure: at.Scheme == "https", Region: c.Region, MaxRetries: tries, Transport: transport})
	if err != nil {
		return nil, coded.Usage("store %s: %w", c.Endpoint, err)
	}
	client.SetS3EnableDualstack(strings.Contains(at.Host, ".dualstack.")) // by default the library would replace the configured host with a dual-stack endpoint
	client.SetAppInfo("ha", "1")
	s := &Store{client: client, creds: creds}
	s.bucket, s.prefix, _ = strings.Cut(strings.Trim(strings.TrimPrefix(c.Place, Scheme), "/"), "/")
	if s.prefix != "" {
		s.prefix += "/"
	}
	return s, nil
}

// checkCredentials fails if no S3 credentials are found. It runs for every listing, as they may be added later.
func (s *Store) checkCredentials(ctx context.Context) error {
	_, err := s.creds.GetWithContext(&credentials.CredContext{Context: ctx})
	return err
}

// String returns the store's s3:// location.
func (s *Store) String() string { return Scheme + path.Join(s.bucket, s.prefix) }

func (s *Store) where(name string) string { return Scheme + path.Join(s.bucket, s.prefix, name) }

// failed adds the store's location and a hint to err.
func (s *Store) failed(doing string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	e := coded.Failed("%s %s: %w", doing, s, err)
	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchBucket:
		return e.WithHint("create the bucket, or correct backup.s3")
	case minio.AccessDenied, "InvalidAccessKeyId", "SignatureDoesNotMatch":
		return e.WithHint("check that the credentials are correct and allow list, read, write and delete")
	}
	return e
}

// object describes an S3 object. Its name omits the store's prefix.
type object struct {
	name string
	size int64
	at   time.Time
}

// list returns all objects below dir.
func (s *Store) list(ctx context.Context, dir string) ([]object, error) {
	if err := s.checkCredentials(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing after an error
	var out []object
	for o := range s.client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + dir, Recursive: true}) {
		if o.Err != nil {
			return nil, s.failed("list", o.Err)
		}
		if !strings.HasSuffix(o.Key, "/") { // some servers list directories as objects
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

// put uploads the contents of r as the named object. The server verifies the MD5 checksum of each part.
func (s *Store) put(ctx context.Context, name string, r io.Reader, size int64, metadata map[string]string) error {
	ctx, watch := withWatchdog(ctx)
	defer watch.Cancel(nil)
	opts := minio.PutObjectOptions{UserMetadata: metadata, SendContentMd5: true}
	var err error
	if size > minPart && s3utils.IsGoogleEndpoint(*s.client.EndpointURL()) {
		err = s.putParts(ctx, s.prefix+name, watch.Reader(r), size, opts)
	} else {
		_, err = s.client.PutObject(ctx, s.bucket, s.prefix+name, watch.Reader(r), size, opts)
	}
	return s.failed("write to", watch.Because(err))
}

// putJSON uploads the JSON encoding of v.
func (s *Store) putJSON(ctx context.Context, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return s.put(ctx, name, bytes.NewReader(text), int64(len(text)), nil)
}

// remove deletes an object, if it exists.
func (s *Store) remove(ctx context.Context, name string) error {
	err := s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // from Google Cloud Storage; Amazon reports success
		return nil
	}
	return s.failed("delete in", err)
}

// metadata returns one value of an object's user metadata, or "".
func (s *Store) metadata(ctx context.Context, name, key string) (string, error) {
	o, err := s.client.StatObject(ctx, s.bucket, s.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return "", s.failed("read", err)
	}
	for k, v := range o.UserMetadata { // servers differ in capitalization
		if strings.EqualFold(k, key) {
			return v, nil
		}
	}
	return "", nil
}
