package kafkatxn

import (
	"math"
	"strconv"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/message"
)

// The tables of the control shard. Part of the on-disk format.
const (
	rows        = records.Table[Row]("kafka-transactions") // by transactional ID
	offsetsRows = records.Table[storedOffset]("kafka-transaction-offsets")
)

// State is that of a transactional ID, with Kafka's name.
type State string

// The states.
const (
	Empty          State = "Empty"
	Ongoing        State = "Ongoing"
	PrepareCommit  State = "PrepareCommit"
	PrepareAbort   State = "PrepareAbort"
	CompleteCommit State = "CompleteCommit"
	CompleteAbort  State = "CompleteAbort"
)

func (s State) isEnding() bool    { return s == PrepareCommit || s == PrepareAbort }
func (s State) isCommitted() bool { return s == PrepareCommit || s == CompleteCommit }
func (s State) isAborted() bool   { return s == PrepareAbort || s == CompleteAbort }

// IsOpen reports whether a transaction has begun, and has not ended in all shards.
func (s State) IsOpen() bool { return s == Ongoing || s.isEnding() }

// Outcome says how a transaction has ended.
type Outcome string

// The outcomes. All but the first are aborts.
const (
	Committed   Outcome = "committed"
	Aborted     Outcome = "aborted" // by its producer
	TimedOut    Outcome = "timed-out"
	Fenced      Outcome = "fenced" // a new producer has taken the ID
	ByOperator  Outcome = "operator"
	Interrupted Outcome = "interrupted" // by a takeover, a recovery or a restore, which may have lost parts of it
)

// Outcomes lists them all.
var Outcomes = []Outcome{Committed, Aborted, TimedOut, Fenced, ByOperator, Interrupted}

// Producer is a producer ID with an epoch.
type Producer struct {
	ID    int64 `json:"id,string"`
	Epoch int16 `json:"epoch"`
}

// next returns the next epoch, or a new ID once the epochs are used up. As in Kafka, no client gets the largest epoch.
func (p Producer) next() Producer {
	if p.Epoch >= math.MaxInt16-1 {
		return Producer{ID: broker.NewProducerID()}
	}
	return Producer{p.ID, p.Epoch + 1}
}

// Row is the stored state of a transactional ID.
type Row struct {
	User     string   `json:"user,omitempty"`
	Producer Producer `json:"producer"`
	// Previous is the producer before the last rise of the epoch, while that producer may still ask for its successor.
	Previous Producer `json:"previous,omitzero"`
	// Committer has committed the last of its transactions. Flink repeats such a commit after a restart.
	Committer Producer `json:"committer,omitzero"`
	Timeout   int64    `json:"timeout_ms"`
	State     State    `json:"state"`
	Updated   int64    `json:"updated"` // ms

	// These describe the last transaction.
	Writer  int64   `json:"writer,string,omitempty"` // its producer ID
	Serial  int64   `json:"serial,omitempty"`        // about its start in µs, so that serials also grow after a restore
	Began   int64   `json:"began,omitempty"`         // ms
	Outcome Outcome `json:"outcome,omitempty"`
	// Shards has the history (see [Options.Histories]) with which each shard has joined, until the transaction is complete.
	Shards map[string]int64 `json:"shards,omitempty"`
}

// Partition names a queue in the cluster.
type Partition struct {
	Topic string `json:"topic"`
	Shard string `json:"shard"`
	Queue int32  `json:"queue"`
}

// Offset is a commit of a consumer group that takes effect with a transaction.
type Offset struct {
	Partition
	TopicID     uint64              `json:"topic_id,string"`
	Group       string              `json:"group"`
	Member      string              `json:"member,omitempty"` // empty for a commit from outside the group
	Offset      message.QueueOffset `json:"offset"`
	LeaderEpoch *int32              `json:"leader_epoch,omitempty"`
	Metadata    []byte              `json:"metadata,omitempty"`
}

// offsetOverhead is more than an offset takes in memory or in a log entry besides its texts.
const offsetOverhead = 200

func (o *Offset) size() int {
	return offsetOverhead + 2*len(o.Group) + 2*len(o.Topic) + len(o.Member) + len(o.Metadata)
}

// storedOffset is an offset with its transaction.
type storedOffset struct {
	Offset
	Writer int64 `json:"writer,string"`
	Serial int64 `json:"serial"`
}

func (o *storedOffset) key() string {
	return strconv.FormatInt(o.Writer, 10) + "/" + o.Group + "/" + o.Topic + "/" + o.Shard + "/" + strconv.Itoa(int(o.Queue))
}
