package journey

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// A search in one topic gives the newest copies of a message, up to these limits. The second is that of package search.
const (
	maxCopies   = 64
	searchBytes = 8 << 20
)

var states = map[browse.TrackState]Kind{
	browse.TrackConsumed: Passed, browse.TrackFiltered: Filtered, browse.TrackPulled: InFlight, browse.TrackNotYet: Waiting,
	browse.TrackOffline: NoConsumer, browse.TrackBroadcasting: Broadcast, browse.TrackUncommitted: Uncommitted,
}

// inquiry collects a journey at a shard's leader.
type inquiry struct {
	Journey
	shard manage.Shard
	asked *message.Record
	err   error // the error of the first failed search
}

var fromLog = manage.DefineRead("journey", func(ctx context.Context, s manage.Shard, q Query) (Journey, error) {
	asked, err := s.Record(q.Position)
	if err != nil {
		return Journey{}, err
	}
	in := &inquiry{shard: s, asked: asked}
	topic, own := origin(asked)
	in.ID, in.Topic = property(asked, message.PropertyUniqueKey), topic
	parked := in.copies(ctx, message.TopicHalf, message.TopicTimer, message.TopicSchedule)
	stored := in.arrival(ctx, parked)
	in.Incomplete = in.Incomplete || in.ID == "" || stored == nil && own != ""

	groups := s.Admin(s.Caller).GroupsOf(topic)
	if own != "" { // first, so that it is never left out
		groups = slices.Insert(slices.DeleteFunc(groups, func(g string) bool { return g == own }), 0, own)
	}
	groups = slices.DeleteFunc(groups, func(g string) bool { return q.Group != "" && g != q.Group })
	in.GroupsOmitted = max(len(groups)-q.Limit, 0)
	for _, group := range groups[:len(groups)-in.GroupsOmitted] {
		if steps := in.path(ctx, group, stored, parked); len(steps) > 0 {
			in.Groups = append(in.Groups, Path{group, steps})
		}
	}
	return in.Journey, in.err
})

func property(r *message.Record, name string) string {
	value, _ := message.Property(r.Properties, name)
	return string(value)
}

// destination is the topic that a record is in, or waits to get into.
func destination(r *message.Record) string {
	switch string(r.Topic) {
	case message.TopicHalf, message.TopicTimer, message.TopicSchedule:
		return property(r, message.PropertyRealTopic)
	}
	return string(r.Topic)
}

// origin is the topic that a message was sent to and, of a retry or a dead letter, the group that it is for.
func origin(r *message.Record) (topic, group string) {
	topic = destination(r)
	for _, prefix := range []string{message.RetryPrefix, message.DLQPrefix} {
		if rest, ok := strings.CutPrefix(topic, prefix); ok {
			group, popped, _ := strings.Cut(rest, "+")
			return cmp.Or(popped, property(r, message.PropertyRetryTopic), topic), group
		}
	}
	return topic, ""
}

// copies finds the records of the message in some topics, without their bodies.
func (in *inquiry) copies(ctx context.Context, topics ...string) (found []*message.Record) {
	for _, topic := range topics {
		if string(in.asked.Topic) == topic {
			found = append(found, in.asked)
		}
		if _, ok := in.shard.Topic(topic); !ok || in.ID == "" || in.err != nil {
			continue
		}
		var result search.Result
		result, in.err = in.shard.Admin(in.shard.Caller).Query(ctx, &search.Query{Topic: topic, Key: in.ID, Max: maxCopies})
		in.Incomplete = in.Incomplete || result.Count == maxCopies || result.Count > 0 && len(result.Records)+len(result.Records)/result.Count > searchBytes
		for rest, n := result.Records, 0; in.err == nil && len(rest) > 0; rest = rest[n:] {
			r := new(message.Record)
			if n, in.err = r.Parse(rest); in.err == nil && in.isCopy(r) {
				r.Topic, r.Properties, r.Body = slices.Clone(r.Topic), slices.Clone(r.Properties), nil
				found = append(found, r)
			}
		}
	}
	return found
}

func (in *inquiry) isCopy(r *message.Record) bool {
	topic, _ := origin(r)
	return r.Position != in.asked.Position && topic == in.Topic && property(r, message.PropertyUniqueKey) == in.ID
}

func (in *inquiry) step(kind Kind, r *message.Record) Step {
	return Step{Kind: kind, Time: moment(r.StoreTime), Message: &manage.Ref{Shard: in.shard.Name, Position: int64(r.Position)}}
}

// arrival adds the steps by which the message reached its queue, and returns the record in the queue. It returns nil if the record is not
// there yet, or was deleted.
func (in *inquiry) arrival(ctx context.Context, parked []*message.Record) (stored *message.Record) {
	for _, r := range parked {
		switch {
		case destination(r) != in.Topic:
		case string(r.Topic) == message.TopicHalf:
			in.Steps = append(in.Steps, in.step(Prepared, r))
		default:
			in.Steps = append(in.Steps, in.step(Delayed, r))
		}
	}
	if found := in.copies(ctx, in.Topic); len(found) > 0 {
		stored = found[0]
		in.Steps = append(in.Steps, in.step(Stored, stored))
	}
	if _, exists := in.shard.Topic(in.Topic); exists && stored == nil && in.ID != "" && len(in.Steps) == 1 && in.Steps[0].Kind == Delayed {
		waiting, err := in.shard.Admin(in.shard.Caller).Timer(message.Position(in.Steps[0].Message.Position))
		if err == nil && len(waiting.Timers) == 0 && len(in.copies(ctx, in.Topic)) == 0 { // it may have come just now
			in.Steps = append(in.Steps, Step{Kind: Recalled})
		}
	}
	first := cmp.Or(stored, in.asked)
	in.Steps = slices.Insert(in.Steps, 0, Step{Kind: Sent, Time: moment(first.BornTime), Client: first.BornHost.String()})
	return stored
}

// path reconstructs a group's delivery attempts, and the state of the last attempt.
func (in *inquiry) path(ctx context.Context, group string, stored *message.Record, parked []*message.Record) (steps []Step) {
	retries := message.RetryTopic(group)
	copies := in.copies(ctx, retries, message.PopRetryTopicV2(group, in.Topic), message.DLQTopic(group))
	for _, r := range parked {
		if destination(r) == retries {
			copies = append(copies, r)
		}
	}
	slices.SortFunc(copies, func(a, b *message.Record) int { return cmp.Compare(a.Position, b.Position) })
	last := stored
	for _, last = range copies {
		step := in.step(Retried, last)
		step.Attempt = last.ReconsumeTimes + 1
		switch topic := string(last.Topic); {
		case message.IsDLQTopic(topic):
			step.Kind, step.Attempt = Dead, 0
			step.Reason, step.Client = property(last, message.PropertyDLQReason), property(last, message.PropertyDLQClient)
		case topic != destination(last):
			step.Kind, step.Attempt = SentBack, last.ReconsumeTimes
		case last.ReconsumeTimes == 0:
			step.Kind = Resent
		case topic != retries:
			step.Reason = Expired
		}
		steps = append(steps, step)
	}
	if last == nil {
		return steps
	}
	if string(last.Topic) == message.DLQTopic(group) {
		set, err := in.shard.Admin(in.shard.Caller).Letters().Read(group)
		in.err = cmp.Or(in.err, err)
		if err == nil && set.StateOf(letters.LetterOf(last)) == letters.Dismissed {
			steps = append(steps, Step{Kind: Dismissed})
		}
		return steps
	}
	return append(steps, in.state(group, last))
}

// state returns the current state of a record in a group.
func (in *inquiry) state(group string, r *message.Record) Step {
	a := in.shard.Admin(in.shard.Caller)
	if string(r.Topic) != destination(r) {
		waiting, err := a.Timer(r.Position)
		in.err = cmp.Or(in.err, err)
		if len(waiting.Timers) == 0 {
			return Step{Kind: Recalled}
		}
		return Step{Kind: RetryPending, Time: moment(waiting.Timers[0].Due)}
	}
	step := Step{Kind: states[browse.Track(in.shard, group, r)]}
	if g, exists := in.shard.Group(group); exists && breaker.Held(&g) && slices.Contains([]Kind{Waiting, NoConsumer, Uncommitted}, step.Kind) {
		step.Kind = Held
	}
	if queues := a.Backlog(group, string(r.Topic)); step.Kind == InFlight && int(r.QueueID) < len(queues) {
		step.Client = queues[r.QueueID].Client
	}
	return step
}
