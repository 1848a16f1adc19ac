package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// FindTime finds the first message of a queue whose timestamp is ms or later. The timestamp is the one that Kafka's clients see: the born
// time, or the store time if the topic says so.
func (a *Admin) FindTime(ctx context.Context, topic string, id int32, ms int64) (queue.Found, error) {
	w, err := a.existingWindow(topic, id)
	if err != nil {
		return queue.Found{}, err
	}
	return a.searchTime(ctx, &w, queue.TimeQuery{Time: ms})
}

// SpecialOffset names an offset of a queue besides its ends. The values are sent between nodes.
type SpecialOffset int

// The special offsets.
const (
	LargestTime     SpecialOffset = 1 // of the first message with the largest timestamp
	FirstLocal      SpecialOffset = 2 // the first one that is not only in the archive
	LastArchived    SpecialOffset = 3 // none while the archive has no message of the queue
	FirstUnarchived SpecialOffset = 4 // the next one to be uploaded; none unless the topic is archived
)

// FindSpecial finds a special offset of a queue. Only the result for [LargestTime] has a timestamp; that of the others is -1.
func (a *Admin) FindSpecial(ctx context.Context, topic string, id int32, which SpecialOffset) (queue.Found, error) {
	w, err := a.existingWindow(topic, id)
	if err != nil {
		return queue.Found{}, err
	}
	found, series := queue.Found{Offset: -1, Time: -1}, a.f.Store.Archive.Of(topic)
	switch archived := series.Queue(id); which {
	case LargestTime:
		return a.searchTime(ctx, &w, queue.TimeQuery{Largest: true})
	case FirstLocal:
		found.Offset = w.Logged()
	case LastArchived:
		if archived.From < archived.End {
			found.Offset = archived.End - 1
		}
	case FirstUnarchived:
		if series != nil {
			found.Offset = max(archived.End, w.Logged())
		}
	default:
		return found, refusal.New(refusal.Unsupported, "this release does not know the special offset %d", which)
	}
	return found, nil
}

func (a *Admin) existingWindow(topic string, id int32) (store.Window, error) {
	w, ok := a.f.Store.Window(topic, id)
	if !ok {
		return w, refusal.New(refusal.TopicNotFound, "shard %s has no queue %d of topic %s", a.f.Store.Config().Name, id, topic)
	}
	return w, nil
}

func (a *Admin) searchTime(ctx context.Context, w *store.Window, query queue.TimeQuery) (queue.Found, error) {
	t, _ := a.f.Store.Topic(w.Queue.Topic().Name)
	query.Stored = t.UsesAppendTime()
	return a.f.Store.SearchTime(ctx, w.Queue, query)
}
