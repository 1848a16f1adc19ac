package forwarder

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// promptTime is the age up to which a new binding begins at the end of a queue. Its creator is then still waiting for the answer.
const promptTime = 10 * time.Second

// startBindings brings the queue's bindings up to date, and gives each new one its first offset.
func (q *queue) startBindings(ctx context.Context) error {
	wanted := q.bindingsOf(q.id.Topic)
	if slices.Equal(wanted, q.bindings) {
		return nil
	}
	starts := map[int64]start{}
	var added []*graph.Binding
	for _, b := range wanted {
		s, known := q.progress.Starts[b.ID]
		if !known {
			var err error
			if s.Offset, err = q.firstOffset(ctx, b); err != nil {
				return err
			}
			added = append(added, b)
		}
		starts[b.ID] = s
	}
	if len(added) > 0 && len(added) == len(wanted) && len(q.links) == 0 { // nothing was copied, and no other binding waits
		q.main.next = starts[added[0].ID].Offset
		for _, s := range starts {
			q.main.next = min(q.main.next, s.Offset)
		}
	} else {
		q.rewind(added, starts)
	}
	changed := !maps.Equal(starts, q.progress.Starts)
	q.bindings, q.progress.Starts, q.main.problem = wanted, starts, nil
	for c := range q.cursors { // a pause may have ended
		c.retryAt = time.Time{}
	}
	if changed {
		q.unstored = q.writer.Add(q.changes()...)
		q.awaitStored(ctx)
	}
	return nil
}

// firstOffset finds where a binding begins.
func (q *queue) firstOffset(ctx context.Context, b *graph.Binding) (offset, error) {
	bounds, age := q.index.Bounds(), q.broker.Records.Now().Sub(time.UnixMilli(b.Created))
	since := b.Since
	switch {
	case since != 0:
	case q.id.Queue >= b.Queues[q.id.Shard]:
		return bounds.Min, nil
	case q.status.Load() != nil && age.Abs() < promptTime:
		return bounds.End, nil
	default: // the queue may have got messages since the creation was answered
		since = b.Created
	}
	found, err := q.broker.Admin(server).SearchOffset(ctx, q.id.Topic.Name, q.id.Queue, since, false)
	return min(max(found, bounds.Min), bounds.End), err
}

// rewind begins an epoch for each destination of new bindings that begin before a copy that may have been sent.
func (q *queue) rewind(added []*graph.Binding, starts map[int64]start) {
	from := map[routed.Topic]offset{}
	for _, b := range added {
		first := starts[b.ID].Offset
		if first >= max(q.main.next, q.inherited) {
			continue
		}
		for name, id := range q.graph.Graph().Destinations(b) {
			if earlier, ok := from[routed.Topic{Name: name, ID: id}]; !ok || first < earlier {
				from[routed.Topic{Name: name, ID: id}] = first
			}
		}
	}
	for topic, first := range from {
		if to, exists := q.placementFor(q.id.Topic, topic); exists {
			q.beginEpoch(q.linkTo(topic), to, first, 0)
		}
	}
}
