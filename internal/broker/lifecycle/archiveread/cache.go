package archiveread

import (
	"cmp"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/storage/object"
)

const (
	defaultCacheBytes = 128 << 20
	// maxRequests is how many reads of the bucket a node makes at a time, half of them for one group.
	maxRequests = 16
)

// Cache keeps recently read parts of archived objects for all shards of a node. It is safe for concurrent use.
type Cache struct {
	limit    atomic.Int64
	codec    blocks.Codec
	fetched  blocks.Cache[partKey, *part]
	expanded blocks.Cache[partKey, *block]
	requests *diskbudget.Budget
}

// partKey is where a part of an object begins.
type partKey struct {
	object string
	at     int64
}

// part is what one request has fetched.
type part struct {
	bytes []byte
	table *object.Table // in place of bytes, for the end of a file
}

// block is a decompressed block of messages.
type block struct {
	reader   *Reader
	series   uint64
	queue    int32
	messages object.Messages
}

// NewCache creates a cache of the default size.
func NewCache() *Cache {
	return &Cache{requests: diskbudget.New(diskbudget.Options{Slots: maxRequests})}
}

// SetLimit sets the size in bytes. A quarter is for expanded blocks.
func (c *Cache) SetLimit(bytes int64) { c.limit.Store(bytes) }

func (c *Cache) quarter() int64 { return cmp.Or(c.limit.Load(), defaultCacheBytes) / 4 }
