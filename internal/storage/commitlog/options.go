package commitlog

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

const (
	pageBytes       = 4096
	minSegmentBytes = 64 << 10
	maxSegmentBytes = 1<<32 - pageBytes // a pad's length has 32 bits
	minRingBytes    = 64 << 10
)

// Options describe a log. Only Dir is required.
type Options struct {
	// FS is the disk; vfs.Default when nil.
	FS vfs.FS
	// Dir is the log's own directory. It is made when it is missing.
	Dir string
	// SegmentBytes is the size of a segment file: 1 GiB when 0, at least 64 KiB, less than 4 GiB, a multiple of 4096. It is part of the format (where pads fall
	// depends on it): it is the same on all replicas and never changes for a log. One that exists goes on with its own, see [Log.SegmentBytes].
	SegmentBytes int64
	// RingBytes is how much of the newest log is kept in memory: 64 MiB when 0, at least 64 KiB, rounded up to a power of two. A frame may take a quarter of it,
	// therefore all replicas should have the same size. Memory is touched, and so becomes resident, as the log grows.
	RingBytes int
	// Prewrite fills the blocks ahead of the tail with zeros in the background, so that a sync finds blocks that were written before, which makes
	// it about twice as fast. That is done while writes are small: large ones gain less than writing each byte twice costs. For durability sync; a waste for async.
	Prewrite bool
	// Alone says that no other replica has the log: what this disk has lost cannot be had from elsewhere.
	Alone bool
	// KnownSize says that the log was written with SegmentBytes, so that a shorter file has been cut.
	KnownSize bool
	// KnownSynced is a position before which the log has been synced. Recovery takes no bad frame there for a torn write, if entries follow.
	KnownSynced message.Position
	// PlainRing takes the portable ring (two copies at its seam) where a ring mapped twice would be available. The bytes are the same.
	PlainRing bool
	// Cache bounds what old readers and large records take of the page cache. No bound when nil.
	Cache *Cache
	// Pacer keeps reads of old records out of the way of syncs. They are not paced when nil.
	Pacer *pagecache.Pacer
	// Log receives one line for each event: a segment made, a tail cut. Discarded when nil.
	Log *slog.Logger
}

func (o *Options) ensureDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 1 << 30
	}
	if o.RingBytes == 0 {
		o.RingBytes = 64 << 20
	}
	if o.Cache == nil {
		o.Cache = new(Cache)
	}
	if o.Pacer == nil {
		o.Pacer = pagecache.NewPacer()
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// validate reports all problems at once.
func (o *Options) validate() error {
	var errs []error
	if o.Dir == "" {
		errs = append(errs, errors.New("the log's directory is not set"))
	}
	if o.SegmentBytes < minSegmentBytes || o.SegmentBytes > maxSegmentBytes || o.SegmentBytes%pageBytes != 0 {
		errs = append(errs, fmt.Errorf("segment size %d (segment-bytes): from %d to %d and a multiple of %d",
			o.SegmentBytes, int64(minSegmentBytes), int64(maxSegmentBytes), pageBytes))
	}
	if o.RingBytes < minRingBytes {
		errs = append(errs, fmt.Errorf("ring size %d (ring-bytes): at least %d", o.RingBytes, minRingBytes))
	}
	return errors.Join(errs...)
}
