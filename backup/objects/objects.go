// Package objects defines a store of named files that are written once. A directory and an S3
// bucket both implement it, so the formats of backups and archived logs need only one implementation.
package objects

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"
)

// Info describes an object.
type Info struct {
	Name string // relative to the store, with slashes
	Size int64
	At   time.Time // when the object was written, by the store's clock
}

// Store holds objects. Its methods are safe for concurrent use.
type Store interface {
	fmt.Stringer // returns the location in the form used on the command line
	// List returns all objects below dir, or all objects if dir is "", in no particular order.
	List(ctx context.Context, dir string) ([]Info, error)
	// Open opens an object. If there is none, the error matches fs.ErrNotExist.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Put stores size bytes from r. The object appears, or is replaced, only when it is complete and durable.
	Put(ctx context.Context, name string, r io.Reader, size int64) error
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, name string) error
}

// Read returns the contents of a small object.
func Read(ctx context.Context, s Store, name string) ([]byte, error) {
	in, err := s.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(in)
}

// Write stores data as an object.
func Write(ctx context.Context, s Store, name string, data []byte) error {
	return s.Put(ctx, name, bytes.NewReader(data), int64(len(data)))
}

// Sub returns the part of s that is below dir.
func Sub(s Store, dir string) Store { return sub{s, dir} }

type sub struct {
	all Store
	dir string
}

func (s sub) String() string { return strings.TrimSuffix(s.all.String(), "/") + "/" + s.dir }

func (s sub) List(ctx context.Context, dir string) ([]Info, error) {
	all, err := s.all.List(ctx, path.Join(s.dir, dir))
	for i := range all {
		all[i].Name = strings.TrimPrefix(all[i].Name, s.dir+"/")
	}
	return all, err
}

func (s sub) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.all.Open(ctx, path.Join(s.dir, name))
}

func (s sub) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return s.all.Put(ctx, path.Join(s.dir, name), r, size)
}

func (s sub) Delete(ctx context.Context, name string) error {
	return s.all.Delete(ctx, path.Join(s.dir, name))
}
