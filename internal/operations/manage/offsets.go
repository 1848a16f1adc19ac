package manage

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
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
		return noGroup(o.Group)
	}
	if _, ok := s.hosted(o.Topic); !ok {
		return noTopic(o.Topic)
	}
	return nil
}

var offsetsOp = Define("offsets", func(_ context.Context, s Shard, o offsetsOf) ([]Progress, error) {
	return s.progress(o.name(), o.Topic), o.check(s)
})

// Offsets lists how far a group is in the queues of a topic; with a member, how far that one is.
func (m *Service) Offsets(ctx context.Context, c *broker.Caller, group, topic, member string, p Paging) (Page[Progress], error) {
	if err := m.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return Page[Progress]{}, err
	}
	parts, missing, err := offsetsOp.All(ctx, m, c, offsetsOf{group, topic, member})
	all := slices.Concat(parts...)
	slices.SortStableFunc(all, func(a, b Progress) int { return cmp.Compare(a.Shard, b.Shard) })
	page := PageOf(all, p, Progress.key)
	page.Missing = missing
	return page, err
}

var deleteOffsetsOp = Define("delete-offsets", func(ctx context.Context, s Shard, o offsetsOf) (done struct{}, _ error) {
	return done, s.admin().DeleteOffsets(ctx, o.name(), o.Topic)
})

// DeleteOffsets forgets how far a group, or a member, has consumed a topic. That is refused while members subscribe it.
func (m *Service) DeleteOffsets(ctx context.Context, c *broker.Caller, group, topic, member string) error {
	if err := m.Admit(c, admission.ChangeOffsets, admission.Group.Named(group)); err != nil {
		return err
	}
	_, missing, err := deleteOffsetsOp.All(ctx, m, c, offsetsOf{group, topic, member})
	return whole(missing, err)
}

// Reset says where a group is to go on.
type Reset struct {
	Topic     string `json:"topic" maxLength:"255"`
	To        string `json:"to,omitempty" example:"earliest" doc:"earliest, latest, an RFC 3339 time, an age like 90m or 2d, or with queue an offset."`
	LikeGroup string `json:"like_group,omitempty" doc:"Instead of to: the offsets of another group."`
	Member    string `json:"member,omitempty" maxLength:"255" doc:"The client ID of a member that broadcasts."`
	Shard     string `json:"shard,omitempty"`
	Queue     *int32 `json:"queue,omitempty" minimum:"0"`
	DryRun    bool   `json:"dry_run,omitempty" doc:"Only tell what would happen."`
}

// Moves is what a reset does.
type Moves struct {
	Queues   []Move `json:"queues"`
	Repeated int64  `json:"repeated" doc:"Messages that are consumed again."`
	Skipped  int64  `json:"skipped" doc:"Messages that are never consumed."`
}

// Move is what it does in a queue.
type Move struct {
	Shard string `json:"shard"`
	Queue int32  `json:"queue"`
	From  int64  `json:"from" doc:"-1 if there was no offset."`
	To    int64  `json:"to"`
}

// reset is a Reset that was checked.
type reset struct {
	Reset
	Of    offsetsOf
	Place place
}

// plan finds the new offsets.
func (r *reset) plan(ctx context.Context, s Shard, queues []admin.Backlog) (items []entry.QueueAt, err error) {
	if r.LikeGroup != "" {
		queues = slices.DeleteFunc(s.admin().Backlog(r.LikeGroup, r.Topic), func(b admin.Backlog) bool { return b.Offset < 0 })
	}
	if r.Queue != nil {
		if *r.Queue < 0 || int(*r.Queue) >= len(queues) {
			return nil, refusal.New(refusal.InvalidQueue, "topic %s has no queue %d: %d are read", r.Topic, *r.Queue, len(queues))
		}
		queues = queues[*r.Queue:][:1]
	}
	for _, q := range queues {
		to := q.Offset
		switch r.Place.Kind {
		case earliest:
			to = q.Min
		case latest:
			to = q.Max
		case atOffset:
			if to = message.QueueOffset(r.Place.At); to < q.Min || to > q.Max {
				return nil, invalid("queue %d of topic %s goes from offset %d to %d, not to %d", q.Queue, r.Topic, q.Min, q.Max, to)
			}
		case atTime:
			if to, err = s.admin().SearchOffset(ctx, r.Topic, q.Queue, r.Place.At, false); err != nil {
				return nil, err
			}
			to = max(to, q.Min)
		}
		items = append(items, entry.QueueAt{Queue: q.Queue, Offset: to})
	}
	return items, nil
}

// apply does what was planned, and gives the offsets as they have become.
func (r *reset) apply(ctx context.Context, s Shard, planned []entry.QueueAt) ([]entry.QueueAt, error) {
	if r.LikeGroup != "" {
		_, err := s.admin().CloneOffsets(ctx, &admin.CloneRequest{From: r.LikeGroup, To: r.Of.Group, Topic: r.Topic, Offline: true})
		return planned, err
	}
	order := admin.ResetRequest{Group: r.Of.name(), Topic: r.Topic, QueueID: -1, Offset: -1, Timestamp: r.Place.At, Force: true}
	set(&order.QueueID, r.Queue)
	switch r.Place.Kind {
	case latest:
		order.Timestamp = -1
	case atOffset:
		order.Offset, order.Timestamp = r.Place.At, 0
	}
	return s.admin().ResetGroup(ctx, &order)
}

var resetOp = Define("reset-offsets", func(ctx context.Context, s Shard, r reset) (moves Moves, _ error) {
	if err := cmp.Or(r.Of.check(s), offsetsOf{Group: cmp.Or(r.LikeGroup, r.Of.Group), Topic: r.Topic}.check(s)); err != nil {
		return moves, err
	}
	before := s.admin().Backlog(r.Of.name(), r.Topic)
	items, err := r.plan(ctx, s, before)
	if err == nil && !r.DryRun && len(items) > 0 {
		items, err = r.apply(ctx, s, items)
	}
	for _, to := range items {
		if int(to.Queue) < len(before) {
			was := before[to.Queue]
			ahead := int64(max(to.Offset, was.Min) - max(was.Offset, was.Min))
			moves.Queues = append(moves.Queues, Move{s.Name, to.Queue, int64(was.Offset), int64(to.Offset)})
			moves.Skipped, moves.Repeated = moves.Skipped+max(ahead, 0), moves.Repeated+max(-ahead, 0)
		}
	}
	return moves, blame(err, refusal.Conflict)
})

// ResetOffsets moves the offsets of a group; connected members follow. Nothing changes unless all shards agree to a dry run.
func (m *Service) ResetOffsets(ctx context.Context, c *broker.Caller, group string, r Reset) (Moves, error) {
	action, runs := admission.ChangeOffsets, []bool{true, false}
	if r.DryRun {
		action, runs = admission.View, runs[:1]
	}
	to, err := m.parsePlace("to", r.To)
	switch err = cmp.Or(m.Admit(c, action, admission.Group.Named(group)), err); {
	case err != nil:
		return Moves{}, err
	case (r.To == "") == (r.LikeGroup == ""):
		return Moves{}, invalid("a reset needs either to or like_group")
	case r.LikeGroup != "" && (r.Queue != nil || r.Member != "" || r.LikeGroup == group):
		return Moves{}, invalid("like_group names another group, and goes without queue and member")
	case to.Kind == atOffset && (r.Queue == nil || r.Shard == "" && len(m.shards()) > 1):
		return Moves{}, invalid("an offset is one of a queue: name the queue and, of several, the shard")
	}
	var moves Moves
	for _, r.DryRun = range runs {
		parts, missing, err := resetOp.some(ctx, m, c, r.Shard, reset{r, offsetsOf{group, r.Topic, r.Member}, to})
		if err := whole(missing, err); err != nil {
			return Moves{}, err
		}
		moves = Moves{Queues: []Move{}}
		for _, p := range parts {
			moves = Moves{append(moves.Queues, p.Queues...), moves.Repeated + p.Repeated, moves.Skipped + p.Skipped}
		}
	}
	return moves, nil
}
