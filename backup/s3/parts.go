// This file implements multipart uploads to Google Cloud Storage.

package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	minPart = 16 << 20
	// abortTimeout limits the cleanup of a failed upload.
	abortTimeout = 30 * time.Second
)

// putParts uploads an object to Google Cloud Storage with only one part in memory at a time. The minio
// library does this itself for other servers, but for Google it would buffer the whole object.
func (s *Store) putParts(ctx context.Context, key string, r io.Reader, size int64, opts minio.PutObjectOptions) (err error) {
	count, partSize, _, err := minio.OptimalPartInfo(size, 0)
	if err != nil {
		return err
	}
	core := minio.Core{Client: s.client}
	id, err := core.NewMultipartUpload(ctx, s.bucket, key, opts)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_ = core.AbortMultipartUpload(ctx, s.bucket, key, id) // if this fails, the bucket's lifecycle rule has to remove the uploaded parts
		}
	}()
	buf := make([]byte, partSize)
	parts := make([]minio.CompletePart, count)
	for i := range parts {
		data := buf[:min(partSize, size-int64(i)*partSize)]
		if _, err := io.ReadFull(r, data); err != nil {
			return err
		}
		sum := md5.Sum(data)
		part, err := core.PutObjectPart(ctx, s.bucket, key, id, i+1, bytes.NewReader(data), int64(len(data)),
			minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true})
		if err != nil {
			return err
		}
		parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: part.ETag}
	}
	_, err = core.CompleteMultipartUpload(ctx, s.bucket, key, id, parts, minio.PutObjectOptions{})
	return err
}
