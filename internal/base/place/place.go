package place

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/disk"
)

// Place is a folder or a part of a bucket. Names are paths with slashes. Any goroutine may use a Place.
type Place interface {
	// Put stores a file whole or not at all, and returns when the file is durable.
	Put(ctx context.Context, name string, content []byte) error
	// Get reads a file. The error of a missing one is [io/fs.ErrNotExist].
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the files directly in a folder, in the order of their names. A missing folder is empty.
	List(ctx context.Context, folder string) ([]File, error)
	// Delete removes a file, if it is there.
	Delete(ctx context.Context, name string) error
	// String names the place without any secret.
	String() string
}

// File is an item of a list.
type File struct {
	Name     string // with its folder
	Size     int64
	Modified time.Time
}

// Open returns the place with an address: the path of a folder, or https://host/bucket/prefix. It makes no request. The keys of a bucket come from the
// variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN alone, never from a cloud's metadata service.
func Open(address string, getenv func(string) string) (Place, error) {
	switch scheme, _, isURL := strings.Cut(address, "://"); {
	case address == "":
		return nil, errors.New("name a folder, or a bucket as https://HOST/BUCKET/PREFIX")
	case !isURL:
		return Folder(disk.Default, address), nil
	case scheme == "http" || scheme == "https":
		return openBucket(address, getenv)
	}
	return nil, errors.New("the address of a bucket names its service: https://HOST/BUCKET/PREFIX, such as https://s3.eu-west-1.amazonaws.com/backups/metaq")
}
