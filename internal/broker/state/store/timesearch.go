package store

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// SearchTime finds a message of a queue by its timestamp, in whatever order the timestamps are. It stays within the disk read budget. If
// ctx ends first, the next search goes on where this one has stopped.
func (s *Store) SearchTime(ctx context.Context, q *queue.Queue, query queue.TimeQuery) (queue.Found, error) {
	s.Shard.RLock()
	index := q.TimeIndex()
	s.Shard.RUnlock()
	found, err := index.Search(query, &timeReader{ctx: ctx, store: s, queue: q})
	s.Shard.RLock()
	gone := q.Topic().Gone()
	s.Shard.RUnlock()
	if gone {
		err = refusal.New(refusal.TopicNotFound, "topic %s was deleted meanwhile", q.Topic().Name)
		return queue.Found{Offset: -1}, cmp.Or(index.Discard(), err)
	}
	return found, err
}

// timeReader implements queue.MessageReader.
type timeReader struct {
	ctx   context.Context //nolint:containedctx // it lives for one search
	store *Store
	queue *queue.Queue
	head  []byte
}

func (r *timeReader) Entries(from message.QueueOffset, dst []queue.Entry) ([]queue.Entry, error) {
	if err := cmp.Or(context.Cause(r.ctx), r.store.AwaitServerPermit(r.ctx)); err != nil {
		return nil, err
	}
	return r.store.RawEntries(r.queue, from, dst)
}

// Times reads only the beginning of a record, which may have megabytes.
func (r *timeReader) Times(e queue.Entry) (_ shard.Times, ok bool, err error) {
	e.Size = commitlog.MaxHead
	r.head, err = r.store.AppendRecords(r.head[:0], []queue.Entry{e}, false)
	switch {
	case err == nil && len(r.head) >= commitlog.MaxHead:
		return shard.TimesOf(r.head), true, nil
	case IsGone(err):
		return shard.Times{}, false, nil
	}
	return shard.Times{}, false, err
}
