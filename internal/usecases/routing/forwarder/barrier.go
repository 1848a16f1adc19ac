package forwarder

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// checkTime bounds the question whether a barrier may be passed, for which the other cursors of the queue wait.
const checkTime = time.Second

// reachRequest asks how far the queues of a source are forwarded.
type reachRequest struct {
	barrier.Question
	Control message.Position // up to which the asker knows the bindings
	Ends    barrier.Offsets
}

// reach says whether some queues are forwarded up to their ends.
type reach struct {
	Passed bool           // by their main cursors
	Behind []routed.Topic // the destinations that have not come so far
}

var reachOp = leader.Op[reachRequest, reach]{Name: "forwarded-until", Repeatable: true}

func (s *Service) serveReach(ctx context.Context, at leader.Shard, r reachRequest) (reach, error) {
	if err := s.control.AwaitApplied(ctx, r.Control); err != nil {
		return reach{}, err
	}
	topic, out := routed.Topic{Name: r.Topic, ID: r.TopicID}, reach{Passed: true}
	statuses := s.statusesOf(at.Broker, topic)
	for id, end := range at.Barriers.Awaited(r.Question, r.Ends) {
		if int(id) >= len(statuses) {
			continue
		}
		now := statuses[id]
		if now.status == nil || now.main.next < end {
			return reach{}, nil
		}
		for i := range now.behind {
			if p := &now.behind[i]; p.next < end && !slices.Contains(out.Behind, p.topic) {
				out.Behind = append(out.Behind, p.topic)
			}
		}
	}
	return out, nil
}

// passBarriers ends the step before the next barrier, and holds the cursors that may not pass one at its start. It is called after the read,
// so a barrier that it misses lies behind the step. It returns a hold if no cursor may go on.
func (s *step) passBarriers(ctx context.Context) *hold {
	for _, b := range s.broker.Barriers.Of(s.id.Topic.Name, s.id.Topic.ID) {
		at, has := b.At[s.id.Queue]
		if at >= 0 { // retention moves a barrier along
			at = max(at, s.index.Bounds().Min)
		}
		switch {
		case !has || 0 <= at && at < s.first.offset:
		case at > s.first.offset:
			s.end.offset = min(s.end.offset, at)
		case at < 0 || !s.passBarrier(ctx, &b):
			return &hold{head: s.first}
		}
	}
	return nil
}

// passBarrier holds the targets whose destinations are behind in the queues that have lost keys. It returns false if all have to wait.
func (s *step) passBarrier(ctx context.Context, b *barrier.Barrier) bool {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	question := barrier.Question{Topic: s.id.Topic.Name, TopicID: s.id.Topic.ID, Key: b.Key}
	if b.Awaits == nil {
		return s.opts.IsOrphan(ctx, question)
	}
	shards := slices.DeleteFunc(slices.Sorted(maps.Keys(b.Awaits)), func(shard string) bool { return !slices.Contains(s.router.Shards(), shard) })
	if slices.ContainsFunc(shards, func(shard string) bool { return s.router.Leader(shard).ID == 0 }) {
		return false
	}
	control := s.control.Shard().Applied()
	answers, _ := leader.Each(shards, func(shard string) (reach, error) {
		return reachOp.Call(ctx, s.router, asServer(shard), reachRequest{question, control, b.Awaits[shard]})
	})
	if slices.ContainsFunc(answers, func(r reach) bool { return !r.Passed }) {
		return false
	}
	for _, answer := range answers {
		for _, topic := range answer.Behind {
			s.holdAll(s.currentLink(topic))
		}
	}
	return true
}

// holdAll holds the targets of a link, which may be nil, at the start of the step.
func (s *step) holdAll(l *link) {
	if l == nil {
		return
	}
	for _, shard := range l.placer.shards {
		if c := s.cursorOf(l, shard); c != nil {
			c.hold = &hold{head: s.first}
		}
	}
}
