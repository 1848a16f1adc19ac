package manage

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// offsetsOf names the offsets of a group in a topic, or those of one of its members that broadcast.
type offsetsOf struct{ Group, Topic, Member string }

func (o offsetsOf) name() string {
	if o.Member == "" {
		return o.Group
	}
	return store.MemberName(o.Group, o.Member)
}

func (o offsetsOf) check(s Shard) error {
	if _, ok := s.Group(o.Group); !ok {
		return NoGroup(o.Group)
	}
	if _, ok := s.hosted(o.Topic); !ok {
		return NoTopic(o.Topic)
	}
	return nil
}

var offsetsOp = DefineRead("offsets", func(_ context.Context, s Shard, o offsetsOf) ([]Progress, error) {
	return s.progress(o.name(), o.Topic), o.check(s)
})

// Offsets lists a group's progress in the queues of a topic or, if member is set, that broadcast member's progress.
func (m *Service) Offsets(ctx context.Context, c *broker.Caller, group, topic, member string, p Paging) (Page[Progress], error) {
	if err := m.Admit(c, admission.View, admission.Consumption(group, topic)); err != nil {
		return Page[Progress]{}, err
	}
	parts, missing, err := offsetsOp.ofTopic(ctx, m, c, topic, offsetsOf{group, topic, member})
	all := slices.Concat(parts...)
	slices.SortStableFunc(all, func(a, b Progress) int { return cmp.Compare(a.Shard, b.Shard) })
	page := PageOf(all, p, Progress.key)
	page.Missing = missing
	m.addPartitions(page.Items, m.assignment(group))
	return page, err
}

var deleteOffsetsOp = Define("delete-offsets", func(ctx context.Context, s Shard, o offsetsOf) (done struct{}, _ error) {
	return done, s.admin().DeleteOffsets(ctx, o.name(), o.Topic)
})

// DeleteOffsets deletes the offsets of a group, or of a member, in a topic. It is refused while members subscribe to the topic.
func (m *Service) DeleteOffsets(ctx context.Context, c *broker.Caller, group, topic, member string) error {
	if err := m.Admit(c, admission.ChangeOffsets, admission.Consumption(group, topic)); err != nil {
		return err
	}
	_, missing, err := deleteOffsetsOp.All(ctx, m, c, offsetsOf{group, topic, member})
	return RequireAll(missing, err)
}

type queuesOf struct {
	Group, Topic string
	Queues       []int32
}

var deleteQueueOffsetsOp = Define("delete-queue-offsets", func(ctx context.Context, s Shard, q queuesOf) (done struct{}, _ error) {
	return done, s.admin().DeleteQueueOffsets(ctx, q.Group, q.Topic, q.Queues)
})

// DeleteQueueOffsets deletes the offsets of a group in some queues of a shard. No member may subscribe the topic.
func (m *Service) DeleteQueueOffsets(ctx context.Context, c *broker.Caller, group, topic, shard string, queues []int32) error {
	in := queuesOf{group, topic, queues}
	_, err := deleteQueueOffsetsOp.Admitted(ctx, m, c, admission.ChangeOffsets, admission.Consumption(group, topic), shard, in)
	return err
}
