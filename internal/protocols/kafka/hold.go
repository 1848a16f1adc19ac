package kafka

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// A hold takes the partitions from a group's members. In one without a committed offset they would later begin at the end again, so the
// coordinator first commits the offset at which they have started there.

// keepTime bounds how long a shard without a leader delays the heartbeats of a group that is being held.
const keepTime = 2 * time.Second

// startQuery asks where a member has started.
type startQuery struct {
	Client clientKey
	Topics []string
	Age    time.Duration // of the member
}

// foundStart is the lowest start of some members in a queue.
type foundStart struct {
	Topic  string
	Queue  int32
	Offset message.QueueOffset
	AtEnd  bool // no message has come since
}

var startsOp = manage.Declare[[]startQuery, []foundStart]("kafka-starts") // handled in New

func (s *Server) findStarts(_ context.Context, shard manage.Shard, queries []startQuery) (list []foundStart, _ error) {
	lowest := map[broker.QueueRef]message.QueueOffset{}
	for _, q := range queries {
		for at, offset := range s.starts.lowest(q.Client, shard.Name, time.Now().Add(-q.Age)) {
			t, _ := s.catalog.Topic(at.Topic)
			if other, known := lowest[at.QueueRef]; (!known || offset < other) && t.ID == at.TopicID && slices.Contains(q.Topics, at.Topic) {
				lowest[at.QueueRef] = offset
			}
		}
	}
	for ref, offset := range lowest {
		list = append(list, foundStart{ref.Topic, ref.Queue, offset, offset == shard.Barriers.Ends(ref.Topic, []int32{ref.Queue})[ref.Queue]})
	}
	slices.SortFunc(list, func(a, b foundStart) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Queue, b.Queue)) })
	return list, nil
}

// KeepPositions implements [coordinator.Backend]. A group that commits nothing gets no start that lies behind it, because it would return there for ever.
func (b backend) KeepPositions(ctx context.Context, group string, members []coordinator.Reader) {
	ctx, cancel := context.WithTimeout(ctx, keepTime)
	defer cancel()
	queries := make([]startQuery, len(members))
	for i, m := range members {
		queries[i] = startQuery{clientKey{m.ID, m.Identity.Addr.Addr()}, storedTopics(m.Topics), m.Age}
	}
	session, shards := b.gateway.Open(members[0].Identity, nil), b.gateway.Shards()
	commits, unknown := leader.Each(shards, func(shard string) ([]pulling.QueueOffset, error) { return session.OffsetsOf(ctx, shard, group) })
	hasCommits := len(slices.Concat(commits...)) > 0
	_, errs := leader.Each(shards, func(shard string) (none struct{}, _ error) {
		i := slices.Index(shards, shard)
		starts, err := startsOp.On(ctx, b.opts.Manage, broker.ServerCaller(), shard, queries)
		r := pulling.SetRequest{Group: group, ByMember: true}
		for _, s := range starts {
			committed := slices.ContainsFunc(commits[i], func(o pulling.QueueOffset) bool { return o.Topic == s.Topic && o.Queue == s.Queue })
			if !committed && (hasCommits || s.AtEnd) {
				r.Offsets = append(r.Offsets, pulling.QueueOffset{Topic: s.Topic, Queue: s.Queue, Offset: s.Offset})
			}
		}
		if err = cmp.Or(err, unknown[i]); err == nil && len(r.Offsets) > 0 {
			_, err = session.SetOffsets(ctx, shard, &r)
		}
		return none, err
	})
	if err := cmp.Or(errs...); err != nil {
		b.log.Warn("a held Kafka group may skip messages in partitions without a committed offset", "group", group, "error", err)
	}
}
