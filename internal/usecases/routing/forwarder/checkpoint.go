package forwarder

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/message"
)

// checkpointPeriod is how often a queue saves its cursors.
const checkpointPeriod = time.Second

// load reads the queue's records. created is the position at which its topic came to this shard.
func (q *queue) load(created message.Position) {
	key, store := queueKey(&q.id), q.broker.Records
	row, ok := progressTable.Get(store, key)
	q.progress, q.inherited = row.Value, q.index.Bounds().End
	if !ok || q.progress.Created != 0 && q.progress.Created < created {
		q.writer.AddLazily(q.deletions(key, func(string) bool { return true })...)
		q.progress = progress{Created: created}
		return
	}
	q.main.next = q.progress.Next
	for _, row := range epochTable.WithPrefix(store, key) {
		topic, _ := routed.CutTopic(row.Key[len(key):])
		l := q.linkTo(topic)
		l.setEpochs(append(l.epochs, row.Value), &q.id)
		if len(l.ended) > 0 {
			q.unsettled[l] = struct{}{}
		}
	}
	for _, row := range behindTable.WithPrefix(store, key) {
		topic, _ := routed.CutTopic(row.Key[len(key):])
		if l := q.links[topic]; l != nil {
			l.saved, q.unsettled[l] = row.Value, struct{}{}
		}
	}
	for l := range q.unsettled {
		q.restoreCursors(l)
	}
}

// restoreCursors gives a link its saved cursors. If those are of the previous epoch, all targets begin at the last of them.
func (q *queue) restoreCursors(l *link) {
	lowest, stale := q.main.next, len(l.ended) > 0
	for shard, next := range l.saved {
		lowest, stale = min(lowest, next), stale || !slices.Contains(l.placer.shards, shard)
	}
	for _, shard := range l.placer.shards {
		next, isBehind := l.saved[shard]
		if stale {
			next, isBehind = lowest, true
		}
		if isBehind && next < q.main.next {
			q.detach(l, shard, next)
		}
	}
}

// changes returns the records that store the cursors. The main one comes last, because it must not pass a target that is not saved.
func (q *queue) changes() (changes []records.Change) {
	for l := range q.unsettled {
		changes = append(changes, l.save()...)
		if len(l.behind)+len(l.ended) == 0 {
			delete(q.unsettled, l)
		}
	}
	q.progress.Next, q.savedAt, q.dirty = q.main.next, time.Now(), false
	return append(changes, progressTable.Put(queueKey(&q.id), q.progress))
}

// checkpoint saves the cursors. It forgets the epochs that they have passed, once a new leader cannot begin before.
func (q *queue) checkpoint(ctx context.Context) {
	changes := q.changes()
	var passed []*link
	for l := range q.unsettled {
		if len(l.ended) > 0 && l.lowest(q.main.next) >= l.ended[0].Until {
			passed = append(passed, l)
		}
	}
	if len(passed) == 0 {
		q.writer.AddLazily(changes...)
		return
	}
	for _, l := range passed {
		last := l.epochs[len(l.epochs)-1]
		for _, e := range l.epochs[:len(l.epochs)-1] {
			changes = append(changes, epochTable.Delete(l.epochKey(e.Number)))
		}
		last.Ends = nil
		changes = append(changes, epochTable.Put(l.epochKey(last.Number), last))
		l.setEpochs([]epoch{last}, &q.id)
	}
	q.unstored = q.writer.Add(changes...)
	q.awaitStored(ctx)
}

// dropLink forgets the link to a topic that was deleted.
func (q *queue) dropLink(l *link) {
	changes := []records.Change{behindTable.Delete(l.key)}
	for _, e := range l.epochs {
		changes = append(changes, epochTable.Delete(l.epochKey(e.Number)))
	}
	q.writer.AddLazily(changes...)
	clear(l.behind)
	delete(q.links, l.topic)
	delete(q.unsettled, l)
}

// deletions returns the changes that delete those records with a prefix whose keys match.
func (s *shard) deletions(prefix string, matches func(key string) bool) []records.Change {
	store := s.broker.Records
	return slices.Concat(deletions(progressTable, store, prefix, matches), deletions(behindTable, store, prefix, matches), deletions(epochTable, store, prefix, matches))
}

func deletions[T any](table records.Table[T], store *records.Store, prefix string, matches func(key string) bool) (changes []records.Change) {
	for _, row := range table.WithPrefix(store, prefix) {
		if matches(row.Key) {
			changes = append(changes, table.Delete(row.Key))
		}
	}
	return changes
}
