package queues

import (
	"cmp"
	"context"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/leader"
)

const (
	// A watcher looks at the head of its queue at most every minWatchPause, and at least every maxWatchPause while the queue has messages.
	minWatchPause, maxWatchPause = 20 * time.Millisecond, time.Second
	// peekGrowth is the factor by which the next peek is larger, after one that has found only messages that must leave.
	peekGrowth = 16
)

var trimOp = leader.Op[string, struct{}]{Name: "trim-queue", Repeatable: true}

func (s *Service) handleTrims() {
	leader.Handle(s.opts.Router, trimOp, func(ctx context.Context, _ leader.Shard, topic string) (done struct{}, err error) {
		if q := s.queue(topic); q != nil {
			_, err = s.trimHere(ctx, q)
		}
		return done, err
	})
}

// trim has the expired and surplus messages leave a queue. It runs at one node, because two would drop the surplus twice.
func (s *Service) trim(ctx context.Context, q *Queue) error {
	shards := s.shardsOf(q)
	if len(shards) == 0 {
		return noQueue(q.Host, q.Name)
	}
	_, err := trimOp.Call(ctx, s.opts.Router, leader.Target{Shard: shards[0], Identity: admission.ServerIdentity()}, q.Topic)
	return err
}

// trimHere is trim at the leader of the queue's first shard. It returns the message that is first afterwards, or nil.
func (s *Service) trimHere(ctx context.Context, q *Queue) (head *Delivery, _ error) {
	if err := s.trimming.Lock(ctx, q.Topic); err != nil {
		return nil, err
	}
	defer s.trimming.Unlock(q.Topic)
	for limit := 1; ; limit = min(limit*peekGrowth, MaxReceive) {
		total, err := s.sizeToBound(ctx, q)
		if err != nil {
			return nil, err
		}
		first, err := s.pop(ctx, q, limit, popping.Peek)
		if err != nil || len(first) == 0 {
			return nil, err
		}
		n := len(s.leaving(first, total))
		if n == 0 {
			return first[0], nil
		}
		if progress, err := s.dropFirst(ctx, q, n); err != nil || !progress {
			return first[0], err
		}
	}
}

// sizeToBound returns the size of a queue that drops its head, and the zero value for another.
func (s *Service) sizeToBound(ctx context.Context, q *Queue) (size, error) {
	if !q.Settings.dropsHead() {
		return size{}, nil
	}
	return s.sizeOf(ctx, q)
}

func (s *Service) pop(ctx context.Context, q *Queue, limit int, only popping.Only) ([]*Delivery, error) {
	r := popRequest(q, limit)
	r.Only, r.Invisible = only, gateway.DefaultLease.Milliseconds()
	got, err := s.session.Receive(ctx, "", r)
	return deliveriesOf(q, &got), err
}

// leaving returns the first messages of a queue that have to leave it. total includes those messages.
func (s *Service) leaving(first []*Delivery, total size) (list []discarded) {
	now := s.now()
	for _, d := range first {
		reason, settings := d.mustLeave(now), &d.Queue.Settings
		if reason == "" && (!settings.dropsHead() || !total.exceeds(settings)) {
			break
		}
		list, total = append(list, discarded{d, cmp.Or(reason, Surplus)}), total.minus(d.size())
	}
	return list
}

// dropFirst leases n messages, and discards those that have to leave. A consumer may have taken those that a peek has shown.
func (s *Service) dropFirst(ctx context.Context, q *Queue, n int) (progress bool, _ error) {
	first, err := s.pop(ctx, q, n, popping.Take)
	if err != nil {
		return false, err
	}
	var leaving, left []discarded
	total, err := s.sizeToBound(ctx, q)
	for _, d := range first {
		total = total.plus(d.size())
	}
	if err == nil && s.exists(q) {
		leaving = s.leaving(first, total)
		left, err = s.discard(ctx, s.session, leaving)
	}
	_ = s.session.Release(ctx, slices.Concat(receiptsOf(left), receiptsOf(first[len(leaving):]))...) // else they come again when their leases end
	return len(leaving) > 0, err
}

// watchers has a goroutine for each queue whose settings need one. It belongs to [Service.Run].
type watchers struct {
	s       *Service
	tasks   *panics.Tasks
	running map[string]watcher // by topic
}

type watcher struct {
	queue *Queue
	stop  context.CancelFunc
}

// update follows the change of a topic's queue, which may be nil.
func (ws *watchers) update(ctx context.Context, topic string, q *Queue) {
	if w, ok := ws.running[topic]; ok {
		if q != nil && q.ID == w.queue.ID && reflect.DeepEqual(q.Settings, w.queue.Settings) {
			return
		}
		w.stop()
		delete(ws.running, topic)
	}
	if q != nil && q.Settings.needsWatching() {
		ctx, stop := context.WithCancel(ctx)
		ws.running[topic] = watcher{q, stop}
		ws.tasks.Go(ws.s.opts.Log, func() { ws.s.watch(ctx, q) })
	}
}

// watch trims a queue in time while this node leads its first shard, until ctx ends.
func (s *Service) watch(ctx context.Context, q *Queue) {
	for pause := time.Duration(0); period.Sleep(ctx, pause); {
		pause = maxWatchPause
		shards := s.shardsOf(q)
		if len(shards) == 0 {
			continue
		}
		if l := s.opts.Router.Leader(shards[0]); !l.Here {
			select {
			case <-l.Changed:
			case <-ctx.Done():
			}
			pause = 0
			continue
		}
		switch wait, err := s.watchOnce(ctx, q, shards); {
		case err == nil:
			pause = min(max(wait, minWatchPause), maxWatchPause)
		case ctx.Err() == nil && s.exists(q) && !IsTemporary(err):
			s.opts.Log.Warn("expired and surplus messages cannot leave their queue yet", "queue", q.Name, "error", err)
		}
	}
}

// watchOnce trims a queue, and returns the time until its first message expires. If the queue is empty, it waits for a message.
func (s *Service) watchOnce(ctx context.Context, q *Queue, shards []string) (time.Duration, error) {
	head, err := s.trimHere(ctx, q)
	switch {
	case err != nil:
		return 0, err
	case head == nil && len(shards) > 1, head != nil && head.expires == math.MaxInt64:
		return maxWatchPause, nil
	case head != nil:
		return milliseconds(head.expires - s.now()), nil
	}
	r := popRequest(q, 1)
	r.Only, r.Wait = popping.Ask, pollTime
	_, err = s.session.ReceiveFrom(ctx, shards[0], r)
	return 0, err
}
