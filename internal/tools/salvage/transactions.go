package salvage

import (
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// transactions is what a log says about Kafka's transactions behind the fork. Only the messages of committed ones are salvaged.
type transactions struct {
	committed map[transactionID]bool          // of those that have ended
	open      map[transactionID]int64         // messages of the others
	late      map[entry.TransactionBatch]bool // batches behind the end of their transaction, which are aborted
}

type transactionID struct{ producer, serial int64 }

func newTransactions() transactions {
	return transactions{map[transactionID]bool{}, map[transactionID]int64{}, map[entry.TransactionBatch]bool{}}
}

func (t *transactions) record(command entry.Command) {
	switch c := command.(type) {
	case *entry.TransactionBatch:
		id := transactionID{c.Producer, c.Serial}
		if _, ended := t.committed[id]; ended {
			t.late[*c] = true
		} else {
			t.open[id] += int64(c.Count)
		}
	case *entry.EndProducerTransaction:
		id := transactionID{c.Producer, c.Serial}
		if _, ended := t.committed[id]; !ended {
			t.committed[id] = c.Commit
		}
		delete(t.open, id)
	}
}

func (t *transactions) undecided() (messages int64) {
	for _, n := range t.open {
		messages += n
	}
	return messages
}

// batches are some transactional batches of an entry.
type batches []*entry.TransactionBatch

// uncommitted returns the batches of an entry that are aborted or undecided.
func (t *transactions) uncommitted(c *content) (list batches) {
	for _, command := range c.commands {
		if b, ok := command.(*entry.TransactionBatch); ok && (!t.committed[transactionID{b.Producer, b.Serial}] || t.late[*b]) {
			list = append(list, b)
		}
	}
	return list
}

func (list batches) has(r *message.Record) bool {
	return slices.ContainsFunc(list, func(b *entry.TransactionBatch) bool {
		return b.Queue == r.QueueID && b.Offset <= r.QueueOffset && r.QueueOffset < b.Offset+message.QueueOffset(b.Count) && b.Topic == string(r.Topic)
	})
}
