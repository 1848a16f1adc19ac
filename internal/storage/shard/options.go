package shard

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// Durability is the guarantee that an acknowledged write has.
type Durability byte

const (
	// Sync: a majority of the replicas has it on its disk.
	Sync Durability = iota
	// Async: a majority has it in its page cache; a sync follows within SyncInterval.
	Async
)

// Packing selects the records that may be packed, see package packed.
type Packing byte

const (
	// PackNone keeps all records in the classic encoding.
	PackNone Packing = iota
	// PackBatches packs only the members of batches. Senders of single messages mostly have consumers that need the classic encoding, and
	// expanding a record takes longer than writing it unpacked to one disk.
	PackBatches
	// PackAll also packs single messages that share an entry.
	PackAll
)

// Options configure a shard. Zero values mean defaults.
type Options struct {
	FS  vfs.FS // the real one
	Dir string // log/, views/ and raft are made in it

	ID     uint64   // of this replica; 1
	Voters []uint64 // the founders, also on replicas that join later; just this one
	// Founder, Refounded and NameReused are as in [raftlog.Options].
	Founder, Refounded, NameReused bool
	// Established says that the replica has been opened before, with segments of SegmentBytes. Missing files are then damage.
	Established bool

	Durability   Durability
	SyncInterval time.Duration // of Async; 200 ms

	SegmentBytes int64 // 1 GiB
	RingBytes    int   // 64 MiB
	// Cache and Pacer are as in [commitlog.Options].
	Cache *commitlog.Cache
	Pacer *pagecache.Pacer

	CheckpointBytes    int64         // of log between two checkpoints; 64 MiB
	CheckpointInterval time.Duration // when something changed; 30 s
	// CheckRate is how many bytes of the log are read a second to find those that the disk has changed; 0: none.
	CheckRate int64
	// Paused, if set, reports whether background work is to wait.
	Paused func() bool
	// SlowSync is how long a sync may take on average inside an event loop; 1 ms.
	SlowSync time.Duration

	// Queues is the view that messages are indexed by; Views are the others, in the order of folding.
	Queues QueueView
	Views  []View
	// Keys is the view that messages are found by their keys in, or nil; it is folded after the others.
	Keys KeyIndex

	// Folded is called after entries were folded, outside the state lock, by the log writer; it must not block.
	Folded func()
	// Failed is called with the first error that stops the shard. It must not block.
	Failed func(error)
	// Repaired is called after damage was repaired, from any goroutine. It must not block.
	Repaired func(Repair)
	// Send gives messages for other replicas to the network, from any goroutine; it must not block or call the shard. Nil: there are none.
	Send func(raftlog.Message)
	// Raise, if set, records in the data folder that the log needs a format version. It is called before a command of that format is
	// folded.
	Raise func(format int) error
	// Packing, if set, says which records of new entries may be packed. The data folder has their format then.
	Packing func() Packing
	// Boot is as in [raftlog.Options]; on the machine's disk, the kernel tells it.
	Boot string
	// Manual leaves elections and time to the caller (Tick, Campaign), for deterministic tests.
	Manual bool
	// ExternalClock leaves raft's clock to the caller, who calls Tick each TickTime. Run does the rest.
	ExternalClock bool
	// ElectionTicks is the shortest election timeout; 10. With Manual, 0 means that there is none, nor pre-vote and check-quorum.
	ElectionTicks int
	// Now is the clock, in ms.
	Now func() int64
	Log *slog.Logger
}

func (o *Options) ensureDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.ID == 0 {
		o.ID = 1
	}
	if len(o.Voters) == 0 {
		o.Voters = []uint64{o.ID}
	}
	if o.SyncInterval == 0 {
		o.SyncInterval = 200 * time.Millisecond
	}
	if o.CheckpointBytes == 0 {
		o.CheckpointBytes = 64 << 20
	}
	if o.CheckpointInterval == 0 {
		o.CheckpointInterval = 30 * time.Second
	}
	if o.SlowSync == 0 {
		o.SlowSync = time.Millisecond
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 1 << 30
	}
	if o.RingBytes == 0 {
		o.RingBytes = 64 << 20
	}
	if o.Now == nil {
		o.Now = func() int64 { return time.Now().UnixMilli() }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Packing == nil {
		o.Packing = func() Packing { return PackNone }
	}
	if o.Folded == nil {
		o.Folded = func() {}
	}
	if o.Failed == nil {
		o.Failed = func(error) {}
	}
	if o.Repaired == nil {
		o.Repaired = func(Repair) {}
	}
}
