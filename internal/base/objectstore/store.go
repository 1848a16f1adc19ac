package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/disk"
)

// Store stores files in a folder or under a prefix of a bucket. Names are paths with slashes. Any goroutine may use it.
type Store interface {
	// Put stores a file whole or not at all, and returns when the file is durable.
	Put(ctx context.Context, name string, content []byte) error
	// Create begins a file of any size that must not exist yet.
	Create(name string) (Draft, error)
	// Has reports whether a file exists, and is durable.
	Has(ctx context.Context, name string) (bool, error)
	// Get reads a file of at most limit bytes. The error of a missing one is [io/fs.ErrNotExist], and of a larger one a *bounded.Error.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// ReadAt fills p from an offset of a file. The error of a missing file is [io/fs.ErrNotExist], and of one that is too short [ErrShort].
	// Both give [io/fs.ErrInvalid] for an object that the bucket has frozen.
	ReadAt(ctx context.Context, name string, p []byte, off int64) error
	// Open is Get for a file that need not fit in memory. An object in a bucket is first copied to a temporary file.
	Open(ctx context.Context, name string, limit int64) (content Content, size int64, err error)
	// List returns the files directly in a folder, in the order of their names. A missing folder is empty.
	List(ctx context.Context, folder string) ([]File, error)
	// Walk yields all files at any depth, and ends after an error.
	Walk(ctx context.Context) iter.Seq2[File, error]
	// Delete removes a file, if it is there.
	Delete(ctx context.Context, name string) error
	// String describes the store's location, without any secret.
	String() string
}

// File describes one file in a listing.
type File struct {
	Name     string // with its folder
	Size     int64
	Modified time.Time
}

// Content is an open file.
type Content interface {
	io.ReaderAt
	io.Closer
}

// Draft is a file that readers do not see yet.
type Draft interface {
	io.Writer
	// Publish makes the file visible and durable. If the name is taken, the error is [io/fs.ErrExist], and the other file stays as it is.
	Publish(ctx context.Context) error
	// Discard releases the draft. It has to be called after Publish too.
	Discard()
}

// ErrShort says that a file ends before what was asked for.
var ErrShort = bounded.ErrShort

// ErrRepeated accompanies the [io/fs.ErrExist] of a Publish whose request was repeated: its own earlier attempt may have made the file.
var ErrRepeated = errors.New("perhaps from an earlier attempt")

// PutNew is Put for a file that must not exist yet, with the errors of [Draft.Publish].
func PutNew(ctx context.Context, p Store, name string, content []byte) error {
	d, err := p.Create(name)
	if err != nil {
		return err
	}
	defer d.Discard()
	if _, err := d.Write(content); err != nil {
		return err
	}
	return d.Publish(ctx)
}

// The permissions of new folders, before the umask.
const (
	Private fs.FileMode = 0o700
	Shared  fs.FileMode = 0o750 // with the owner's group
)

// Open returns the store at an address: the path of a folder, s3://bucket/prefix, or https://host/bucket/prefix. It makes no request. The
// keys of a bucket come from the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or with the parameter keys=role
// from the cloud.
func Open(address string, mode fs.FileMode, getenv func(string) string) (Store, error) {
	switch scheme, rest, isURL := strings.Cut(address, "://"); {
	case address == "":
		return nil, errors.New("name a folder, or a bucket as s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX")
	case !isURL:
		return &folder{fs: disk.Default, root: address, mode: mode}, nil
	case scheme == "http" || scheme == "https":
		return openBucket(address, getenv)
	case scheme == "s3" || scheme == "s3a":
		return openBucketByName(rest, getenv)
	}
	return nil, errors.New("a bucket is s3://BUCKET/PREFIX, or https://HOST/BUCKET/PREFIX, such as https://s3.eu-west-1.amazonaws.com/backups/metaq")
}
