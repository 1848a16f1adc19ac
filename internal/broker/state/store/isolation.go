package store

import (
	"github.com/metaqio/metaq/internal/storage/isolation"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// NewTransactions returns the view of producer transactions for a queue index. logStart returns the first position that the log has.
func NewTransactions(queues *queue.View, logStart func() message.Position) *producertxn.View {
	return producertxn.New(transactionQueues{queues, logStart})
}

// transactionQueues implements [producertxn.Queues].
type transactionQueues struct {
	index    *queue.View
	logStart func() message.Position
}

// logStart is 0 until the queues know their archives, so that no aborted range is forgotten before.
func (s *Store) logStart() message.Position {
	if sh := s.opened.Load(); sh != nil {
		return sh.Log().Start()
	}
	return 0
}

func (s transactionQueues) find(k producertxn.Key) *queue.Queue {
	q, _ := s.index.Target([]byte(k.Topic), k.Queue).(*queue.Queue)
	return q
}

// StoredSince implements [producertxn.Queues].
func (s transactionQueues) StoredSince(k producertxn.Key, offset message.QueueOffset, position message.Position) bool {
	q := s.find(k)
	if q == nil {
		return false
	}
	var e [1]queue.Entry
	n, _ := q.Read(offset, e[:]) // the messages of the entry that is being folded are in memory
	return n == 1 && e[0].Offset == offset && e[0].Position > position
}

// Link implements [producertxn.Queues].
func (s transactionQueues) Link(k producertxn.Key, state *isolation.Queue) {
	if q := s.find(k); q != nil {
		q.SetIsolation(state)
	}
}

// Start implements [producertxn.Queues].
func (s transactionQueues) Start(k producertxn.Key) (offset message.QueueOffset, position message.Position) {
	if q := s.find(k); q != nil {
		offset = q.Min()
	}
	return offset, s.logStart()
}
