package config

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Bucket is the object store that contains the archive, reduced to the methods that brokers use.
type Bucket interface {
	Put(ctx context.Context, name string, content []byte) error
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	ReadAt(ctx context.Context, name string, p []byte, off int64) error
	List(ctx context.Context, folder string) ([]objectstore.File, error)
	Delete(ctx context.Context, name string) error
	String() string
}

// ErrNoArchive says that a shard needs its archive, and this node has none.
var ErrNoArchive = errors.New("the setting archive is empty on this node")

// Outlasts reports whether a topic's retention is longer than the log's.
func (c *Config) Outlasts(keep time.Duration) bool {
	return keep == entry.Forever || c.RetentionTime > 0 && keep > c.RetentionTime
}
