package shard

import (
	"encoding/binary"
	"errors"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// Errors of a batch. The protocol handlers translate them into response codes.
var (
	// ErrStopped: the shard has failed or was closed; nothing is accepted any more.
	ErrStopped = errors.New("shard is stopped")
	// ErrNotLeader: another replica leads.
	ErrNotLeader = raftlog.ErrNotLeader
	// ErrFull: the disk is full or read-only; the wrapping error has the cause. Nothing was stored, and the batch may be retried.
	ErrFull = errors.New("disk takes no writes")
	// ErrBusy: too much is under way that is not committed yet.
	ErrBusy = errors.New("too many uncommitted bytes")
	// ErrTooLarge: the batch does not fit into one frame.
	ErrTooLarge = errors.New("batch exceeds the largest frame")
	// ErrLost: another leader replaced the entry before it was committed. It was not stored.
	ErrLost = errors.New("entry was replaced by another leader's")
)

// Target is a queue of [Options.Queues]. The log writer calls it, under the state lock.
type Target interface {
	// Append indexes a message. It returns false when the target is not what the log
	// would find under the message's topic and queue any more; the record is then folded by name.
	Append(off message.QueueOffset, pos message.Position, size, tag int32, times Times) bool
}

// Msg is one message of a batch.
type Msg struct {
	Target Target
	Start  int32 // of the record in Records
	Size   int32 // of the record
	Tag    int32 // hash of the tag, 0 without one
	// TimeAt is where in the record the store time is (message.StoreTimeAt).
	TimeAt int32
	// Watched says that further views than the queue index want the record.
	Watched bool
	// Single says that the message was not sent as a member of a batch. See [PackBatches].
	Single bool
	// Omitted is set when the message was left out: see [Batch.Omit].
	Omitted bool
	// Gone is set when the message was stored but counts for nothing, because its topic was deleted meanwhile.
	Gone   bool
	byName bool  // Target was out of date
	shift  int32 // by how much the records before it in the batch are smaller in the log
	// Offset is set at admission.
	Offset message.QueueOffset
}

// Key is a key by which a message is to be found.
type Key struct {
	Hash uint64
	Msg  int32 // number of the message
}

// Batch is the message records and commands that are submitted together and stored atomically. The shard fills in each record's queue
// offset, position and store time.
type Batch struct {
	Records []byte
	Msgs    []Msg
	Keys    []Key   // of the messages, for the key index
	Claims  []Claim // in the order of Msgs
	// Epoch tells a [BatchView] whether the claims were made for the state that it is in; 0: they were not.
	Epoch    uint64
	Commands []byte // run of commands, see package entry
	// Lazy means that no client is told that the batch is stored, so it is committed without a sync.
	Lazy bool
	// Sync says that the batch is synced before it counts, also with durability Async.
	Sync bool
	// Late lets the batch wait a few ms for the next one, because no client waits for it.
	Late bool
	// KeepsTimes says that the records have their store times already. The batch needs an [entry.Backdate].
	KeepsTimes bool
	// Exclusive gives a batch with messages an entry of its own, so that a reader of the log can tell which messages belong to its commands.
	Exclusive bool
	// Term, if not 0, is the leader's term (see [Shard.LeadingTerm]) in which the views were read to build the batch. In any other term the
	// batch fails with ErrNotLeader.
	Term uint64
	// Done is called exactly once, when the batch has been folded or has failed (Err). It runs on the goroutine of the log writer, which
	// may be the submitter. It must not block.
	Done func(*Batch)
	// Stuck, if set, is called when a hanging disk blocks Submit, so that another goroutine can take over the submitter's work. It is
	// called before Submit returns, and must neither block nor use the shard.
	Stuck func()

	// The log writer sets the following fields.
	Base message.Position // of Records[0] in the log
	Time int64            // store time, ms
	Err  error

	slots    []offsetSlot
	omitted  []omission // in the order of Msgs
	earlier  []earlier  // records that were fetched for its admission
	fetched  bool       // the batch has already waited for these records
	previous *Batch     // in its series
}

// Reset makes the batch empty for the next use and keeps its memory.
func (b *Batch) Reset() {
	clear(b.Msgs) // a pooled batch must not keep its targets alive
	b.Records, b.Msgs, b.Keys, b.Commands = b.Records[:0], b.Msgs[:0], b.Keys[:0], b.Commands[:0]
	clear(b.Claims)
	clear(b.omitted)
	b.Claims, b.Epoch, b.omitted, b.earlier, b.fetched = b.Claims[:0], 0, b.omitted[:0], nil, false
	b.slots = b.slots[:0]
	b.Lazy, b.Sync, b.Late, b.KeepsTimes, b.Exclusive, b.Term, b.Base, b.Time, b.Err = false, false, false, false, false, 0, 0, 0, nil
}

// Empty reports whether there is nothing in it.
func (b *Batch) Empty() bool { return len(b.Msgs) == 0 && len(b.Commands) == 0 }

// Command adds a command.
func (b *Batch) Command(c entry.Command) { b.Commands = entry.Append(b.Commands, c) }

// offsetSlot is an index in Batch.Commands at which the offset of a message is to be written.
type offsetSlot struct{ at, msg int }

// CommandWithOffset adds a command whose last [entry.OffsetBytes] get the offset of a message of the batch, or -1 if the message is omitted.
func (b *Batch) CommandWithOffset(c entry.Command, msg int) {
	b.Command(c)
	b.slots = append(b.slots, offsetSlot{len(b.Commands) - entry.OffsetBytes, msg})
}

func (b *Batch) fillSlots() {
	for _, s := range b.slots {
		offset := b.Msgs[s.msg].Offset
		if b.Msgs[s.msg].Omitted {
			offset = -1
		}
		binary.BigEndian.PutUint64(b.Commands[s.at:], uint64(offset))
	}
}

// Record is that of message i, as it was submitted.
func (b *Batch) Record(i int) []byte { return b.Records[b.Msgs[i].Start:][:b.Msgs[i].Size] }

func (b *Batch) size() int { return len(b.Records) - b.cut() + len(b.Commands) }

func (b *Batch) needsOwnEntry() bool { return b.Exclusive && len(b.Msgs) > 0 }

// logSize includes the headers of the two frames that an exclusive batch may add.
func (b *Batch) logSize() int {
	if b.needsOwnEntry() {
		return b.size() + 2*commitlog.HeaderSize
	}
	return b.size()
}

// stored is how many of its messages are stored.
func (b *Batch) stored() int { return len(b.Msgs) - len(b.omitted) }
