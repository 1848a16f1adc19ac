package shard

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/message"
)

// At is the log position and the time of the record or command that is being folded.
type At struct {
	Position message.Position // of the record, or of the frame that contains the command
	Index    uint64
	Time     int64 // ms, the leader's clock
	Size     int32 // of the record
}

// View is state that is computed from the log. It must be deterministic (no clock, random number or address), so that the same log gives
// the same view on every replica. Fold and Checkpoint are called under the state lock by one goroutine at a time.
type View interface {
	// Load restores the view from the last checkpoint. It is called before anything else.
	Load(s *kv.Store) error
	// Checkpoint captures the changes since the last call, with as little copying as possible, and returns the function that writes them.
	// That function runs in the background, concurrently with later folds. done is called when its batch is durable.
	Checkpoint() (write func(*kv.Batch), done func())
}

// CommandView is a view that folds commands.
type CommandView interface {
	View
	// Commands are the kinds that FoldCommand wants; several views may want the same kind.
	Commands() []entry.Kind
	// FoldCommand folds one command. One that cannot be read ([entry.ErrMalformed]) changes nothing and is skipped. With any other error
	// the shard stops.
	FoldCommand(at At, c entry.Raw) error
}

// RecordView is a view that folds message records.
type RecordView interface {
	View
	// FoldRecord folds one stored record, which is valid until it returns. It reports whether the record counts: a message to a topic that
	// is gone does not.
	FoldRecord(at At, r *Record) (counts bool, err error)
}

// Watcher is a view that folds the records of some topics. FoldRecord skips others.
type Watcher interface {
	RecordView
	// Watches reports whether it wants those of a topic. That changes only with commands.
	Watches(topic []byte) bool
}

// BatchView is a watcher that can fold the leader's batches from their claims, without parsing records.
type BatchView interface {
	Watcher
	Comparer
	// FoldBatch folds a batch that was admitted in a term. If it returns false, FoldRecord is called with its records.
	FoldBatch(at At, term uint64, b *Batch) (done bool)
}

// QueueView is the view that all messages are indexed by. Its Admit sets [Msg.Offset].
type QueueView interface {
	RecordView
	Admitter
	// Target is a queue as FoldRecord would find it, or nil.
	Target(topic []byte, queueID int32) Target
	// Start is the position before which retention gave up the log.
	Start() message.Position
	// Lost tells the view that messages are missing at this point of the log. After each loss, queues continue at the offsets of their next
	// messages.
	Lost()
	// Refold starts rebuilding the index from the messages in the log, while the view already has the topics and queues as of a later
	// position. Settle is called at that position, and restores the ends of the queues that have no messages left in the log.
	Refold()
	Settle(at message.Position)
}

// KeyIndex is a view of the keys of messages. Its FoldRecord is Hashes and Append in one.
type KeyIndex interface {
	RecordView
	// Topic is what the hashes of a topic's keys have in common. Any goroutine may use it.
	Topic(name []byte) uint64
	// Hashes appends what stands for the keys of a message, given that of its topic. It knows nothing else. Any goroutine may use it.
	Hashes(dst []uint64, topic uint64, l *Labels) []uint64
	// Append indexes one key hash for the record at a position.
	Append(hash uint64, at At)
}

// Pinner is a view that refers to records in the log, and may need them after retention has deleted their segment. [Shard.ReadKept] reads
// such records until a checkpoint's batch releases them ([kv.Batch.Release]). The view must release each record that it no longer needs. A
// record belongs to one view.
type Pinner interface {
	View
	// Needed calls f with the records between two positions that the view needs, in any order. next is the first position
	// behind them that it needs, a negative number if there is none, or to if it may come to need records that are there
	// already. It goes by what the view wrote at the last checkpoint, and runs in the background.
	Needed(s kv.Reader, from, to message.Position, f func(pos message.Position, size int32) error) (next message.Position, err error)
}

// Retainer is a [LatePinner] that also needs long runs of records. These are stored by owner ([kv.Batch.Retain]), separately from individually
// kept records, so a record may be stored in both ways. [Shard.ReadKept] finds them until a checkpoint's batch releases them.
type Retainer interface {
	LatePinner
	// Retained is like Needed for such records. It gives them in the order of the log.
	Retained(s kv.Reader, from, to message.Position, f func(owner uint64, pos message.Position, size int32) error) error
	// RecallRetained is like [Recaller.Recall] for such records. It gets those of one owner after the other.
	RecallRetained(owner uint64, at At, r *Record)
	// RetainsSince is the position of the newest entry by which the view has come to retain records; 0 if it has not. REQUIRES: the state lock, shared.
	RetainsSince() message.Position
}

// Restorer is a view whose part of the store can be rebuilt. All views implement it.
type Restorer interface {
	View
	// Reset makes the view empty again, as it was before a Load that came upon damage.
	Reset()
	// Lasting returns the prefixes of the store keys that cannot be rebuilt once retention has deleted their entries. These keys are copied
	// to the backup store. A view without such keys is rebuilt from the remaining log and the kept records.
	Lasting() []string
}

// Truncater is a view whose keys in the backup store contain log positions.
type Truncater interface {
	Restorer
	// Truncate forgets what lay in the log from a position on: the log has lost it, and other entries will be written there.
	Truncate(end message.Position)
}

// Recaller is a view that can rebuild its state from kept records.
type Recaller interface {
	Restorer
	// Recall folds such a record, which was stored before the start of the log, in order.
	Recall(at At, r *Record) error
}

// LossReporter is a view that can continue after it has lost a part of its stored data.
type LossReporter interface {
	Restorer
	// Lost is why Load did not find everything, or nil.
	Lost() error
}
