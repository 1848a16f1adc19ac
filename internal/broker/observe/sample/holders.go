package sample

import (
	"cmp"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
)

// The kinds of holders.
const (
	HeldByGroup       = "group"
	HeldByQueue       = "queue"
	HeldByBinding     = "binding"
	HeldAsDeadLetters = "dead-letters"
	HeldUnclaimed     = "unclaimed" // the topic keeps its messages for a first consumer, or for the operator
	HeldByRetention   = "retention" // the topic's own
)

// HoldersFile is the file in a replica's folder that lists its largest holders, in JSON, while the disk is nearly full. `metaq doctor` reads it.
const HoldersFile = "holders"

// Holder is somebody for whom retention leaves messages of a topic.
type Holder struct {
	Topic      string
	Kind, Name string
	Messages   int64
	Bytes      int64 // an estimate, before compression

	Absent     time.Duration // for how long the messages have waited for a group without members or commits
	AbsenceUse float64       // that time as a fraction of group-absence-time
	Lapsed     bool          // the group has been absent for too long, and holds nothing any more
}

// CompareHolders orders the largest first, and those that have lapsed last.
func CompareHolders(a, b Holder) int {
	held := func(h *Holder) int64 {
		if h.Lapsed {
			return -1
		}
		return h.Bytes
	}
	return cmp.Compare(held(&b), held(&a))
}

// Who names the holder in a sentence.
func (h *Holder) Who() string {
	switch h.Kind {
	case HeldByGroup, HeldByQueue:
		return h.Kind + " " + names.ShownGroup(h.Name)
	case HeldByBinding:
		return "binding " + h.Name
	case HeldAsDeadLetters:
		return "the list of new dead letters of " + names.ShownGroup(h.Name)
	case HeldByRetention:
		return "the topic's own retention"
	}
	return "the lack of a consumer"
}

// Remedy says how the messages are released.
func (h *Holder) Remedy() string {
	switch h.Kind {
	case HeldByGroup:
		return "consume or purge the topic, or delete the group"
	case HeldByBinding:
		return "resume or remove the binding"
	case HeldAsDeadLetters:
		return "resend or dismiss them"
	case HeldByRetention:
		return "shorten the topic's retention, or purge it"
	}
	return "consume or purge the topic"
}

// String says who holds how much.
func (h *Holder) String() string {
	return fmt.Sprintf("%s holds %.1f MiB of topic %s", h.Who(), float64(h.Bytes)/(1<<20), names.ShownTopic(h.Topic))
}

// Holding is what the leader of a shard knows about the messages that retention leaves.
type Holding struct {
	Bytes   int64    // of the awaited messages
	Largest Holder   // without a topic if nobody holds anything
	Absent  []Holder // the groups that have been absent longest
	// Abandoned and Undelivered count the abandoned transactions and the undeliverable timers that no group consumes.
	Abandoned, Undelivered int64  `cbor:",omitempty"`
	Refusal                string // why the fastest growing topic is refused; empty while none is
	Refused                int    // topics
	// Early is why the log was recently deleted before retention-time; empty if it was not.
	Early string
}
