package store

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// pendingCommit is an offset that a Tx commits.
type pendingCommit struct {
	group, topic string
	at           entry.QueueAt
	known        *offset.Table // what is known of the group's offsets in the topic
	stated       *entry.StatedCommit
}

// Offsets finds the offsets that are kept under a name; a request needs the same ones several times.
func (tx *Tx) Offsets(name, topic string) *offset.Table {
	if of := (Pair{name, topic}); tx.lastTable == nil || tx.lastPair != of {
		tx.lastPair, tx.lastTable = of, tx.store.Offsets.Named(name, topic)
	}
	return tx.lastTable
}

// Forward adds an offset commit for a group or member name to the batch. It never moves an offset back.
func (tx *Tx) Forward(name, topic string, queue int32, off message.QueueOffset) {
	for i := range tx.commits {
		if c := &tx.commits[i]; c.at.Queue == queue && c.topic == topic && c.group == name {
			c.at.Offset = max(c.at.Offset, off)
			return
		}
	}
	tx.ForwardStated(name, topic, entry.QueueAt{Queue: queue, Offset: off}, nil)
}

// ForwardStated is Forward with the commit as its client has stated it, which may be nil. It does not merge the commits of a queue.
func (tx *Tx) ForwardStated(name, topic string, at entry.QueueAt, stated *entry.StatedCommit) {
	known := tx.Offsets(name, topic)
	tx.Prompt = tx.Prompt || known.At(at.Queue) == offset.None
	tx.commits = append(tx.commits, pendingCommit{name, topic, at, known, stated})
}

// Rewind resets an offset, replacing any commit for the queue in this Tx. A lookup right afterwards returns the new offset.
func (tx *Tx) Rewind(name, topic string, at entry.QueueAt, pending bool, actor string) {
	tx.RewindStated(name, topic, at, pending, actor, nil)
}

// RewindStated is Rewind with the commit as its client has stated it, which may be nil.
func (tx *Tx) RewindStated(name, topic string, at entry.QueueAt, pending bool, actor string, stated *entry.StatedCommit) {
	tx.commits = slices.DeleteFunc(tx.commits, func(c pendingCommit) bool { return c.group == name && c.topic == topic && c.at.Queue == at.Queue })
	tx.Offsets(name, topic).AnnounceReset(at.Queue, at.Offset)
	tx.Batch.Command(&entry.ResetOffsets{
		Group: name, Topic: topic, Items: []entry.QueueAt{at}, Pending: pending, Actor: actor, Stated: stated,
	})
}

// Committing lists the group and member names for which the Tx has pending commits.
func (tx *Tx) Committing() (names []string) {
	for i := range tx.commits {
		names = append(names, tx.commits[i].group)
	}
	return names
}

// flushCommits adds the pending commits to the batch. A batch that has nothing else, and that no response waits for, may be written late.
// The offsets are announced early if later passes can run before the batch is folded, which is always the case on a replicated shard.
func (tx *Tx) flushCommits() {
	tx.Batch.Lazy = !tx.Durable && len(tx.Batch.Msgs) == 0
	tx.Batch.Late = tx.Batch.Lazy && !tx.Prompt && tx.Batch.Empty()
	tx.Durable, tx.Prompt = false, false
	for i := range tx.commits {
		c := &tx.commits[i]
		if tx.Batch.Late || tx.store.Replicated() && c.known.At(c.at.Queue) != offset.None {
			c.known.Announce(c.at.Queue, c.at.Offset)
		}
		tx.items[0] = c.at
		tx.commitCommand = entry.CommitOffsets{Group: c.group, Topic: c.topic, Items: tx.items[:], Stated: c.stated}
		tx.Batch.Command(&tx.commitCommand)
	}
	clear(tx.commits)
	tx.commits = tx.commits[:0]
}
