package transactions

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Transaction is an open transaction as an operator sees it.
type Transaction struct {
	txn.Open
	NextCheck int64  // ms
	Online    int    // producers of its group that are connected
	Topic     string // it is for; empty, like the following, when the half message cannot be read
	QueueID   int32
	Key       string // unique key
	Keys      string
	Born      int64  // ms, by the producer's clock
	Problem   string // why the half message cannot be read
}

// List is one page of open transactions.
type List struct {
	Open         int              // so many are there, of all groups
	Transactions []Transaction    // the oldest first
	Next         message.Position // to go on behind; 0 when there are no more
}

// List lists open transactions that lie behind a position: up to limit, or fewer when their messages are large; of
// one group of producers, unless its name is empty.
func (s *Service) List(behind message.Position, group string, limit int) (l List) {
	immunity := s.store.Config().TransactionTimeout.Milliseconds()
	s.store.Shard.RLock()
	open := s.txns.After(nil, behind, group, min(limit, store.MaxListed)+1)
	l.Open = s.txns.Len()
	s.store.Shard.RUnlock()
	bytes := 0
	for i := range open {
		o := &open[i]
		if bytes += int(o.Size); i > 0 && (i >= limit || i >= store.MaxListed || bytes > store.MaxListedBytes) {
			l.Next = open[i-1].Position
			break
		}
		t := Transaction{Open: *o, NextCheck: o.Due(immunity), Online: len(s.clients.Producers(o.Group))}
		rec, err := s.store.Record(queue.Entry{Position: o.Position, Size: o.Size})
		switch {
		case err == nil:
			t.describe(&rec)
		case s.isOpen(o.Position):
			t.Problem = err.Error()
		default: // it was decided meanwhile, and its segment may be gone
			continue
		}
		l.Transactions = append(l.Transactions, t)
	}
	return l
}

// describe adds what the half message says.
func (t *Transaction) describe(rec *message.Record) {
	property := func(name string) string {
		v, _ := message.Property(rec.Properties, name)
		return string(v)
	}
	id, _ := strconv.ParseInt(property(message.PropertyRealQueueID), 10, 32)
	t.Topic, t.QueueID, t.Born = property(message.PropertyRealTopic), int32(id), rec.BornTime
	t.Key, t.Keys = property(message.PropertyUniqueKey), property(message.PropertyKeys)
}

func (s *Service) isOpen(half message.Position) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	_, open := s.txns.Get(half)
	return open
}
