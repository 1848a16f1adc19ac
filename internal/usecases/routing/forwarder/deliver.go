package forwarder

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

const (
	// patience is how long the main cursor waits for a shard before it goes on without that shard's targets.
	patience = 100 * time.Millisecond
	// minLimitedPause lets a rate limit collect some credit for the next delivery.
	minLimitedPause = 50 * time.Millisecond
)

type deliverRequest struct {
	routed.Delivery
	Routes []resizing.Route // by which the copies of each part were placed
}

var deliverOp = leader.Op[*deliverRequest, []routed.Result]{Name: "deliver-copies", Repeatable: true}

// serveDelivery refuses copies that were placed by an old route, which a barrier of their topic may no longer await.
func (s *Service) serveDelivery(ctx context.Context, at leader.Shard, r *deliverRequest) ([]routed.Result, error) {
	if len(r.Routes) != len(r.Parts) {
		return nil, refusal.New(refusal.InvalidParameter, "a delivery has %d parts, but %d routes", len(r.Parts), len(r.Routes))
	}
	d := r.Delivery
	d.Parts = slices.Clone(d.Parts)
	var outdated []int
	for i := range r.Parts {
		if to, _ := s.placementFor(d.Source.Topic, r.Parts[i].Topic); len(r.Parts[i].Records) > 0 && !maps.Equal(to.Route, r.Routes[i]) {
			outdated, d.Parts[i].Records = append(outdated, i), nil
		}
	}
	results, err := at.Routed.Deliver(ctx, routed.Node{Control: s.control.Routed, Host: s.opts.Host(at.Name)}, &d)
	if err != nil {
		return nil, err
	}
	for _, i := range outdated {
		results[i].Refusal = refusal.Of(refusal.New(refusal.Unavailable, "the queues of topic %s are changing", d.Parts[i].Topic.Name))
	}
	return results, nil
}

// batch is the delivery of one step to one shard.
type batch struct {
	shard   string
	request deliverRequest
	parts   []*part
	byLink  map[*link]*part
	heads   []head // of the request's records
	senders map[senderKey]int32

	results []routed.Result
	err     error
}

// senderKey is the last binding of a path, and why that path is stopped.
type senderKey struct {
	binding *graph.Binding
	stop    error
}

// part is the copies of a batch for one link.
type part struct {
	routed.Part
	batch  *batch
	link   *link
	route  resizing.Route
	paths  []*graph.Path // of each copy
	cursor *cursor       // nil if the part only asks for marks
	end    head          // of its step
	hold   *hold
}

func (s *step) batchFor(shard string) *batch {
	if s.batches[shard] == nil {
		s.batches[shard] = &batch{shard: shard, byLink: map[*link]*part{}, senders: map[senderKey]int32{}}
		s.batches[shard].request.Source = s.id
	}
	return s.batches[shard]
}

func (b *batch) partFor(l *link) *part {
	if b.byLink[l] == nil {
		b.byLink[l] = &part{Part: routed.Part{Topic: l.topic, Epoch: l.current(), OldestEpoch: l.oldest()}, batch: b, link: l, route: l.placer.Route}
		b.parts = append(b.parts, b.byLink[l])
	}
	return b.byLink[l]
}

// add adds a copy, which becomes a dead letter if its path is stopped. It fails if the creator of its binding has just been removed.
func (p *part) add(users *graph.Replica, path *graph.Path, at head, stored []byte, queue int32) error {
	b, key := p.batch, senderKey{path.Binding, path.Stop}
	sender, known := b.senders[key]
	if !known {
		by, err := senderOf(users, path)
		if err != nil {
			return err
		}
		sender = int32(len(b.request.Senders))
		b.senders[key], b.request.Senders = sender, append(b.request.Senders, by)
	}
	if n := len(b.heads); n == 0 || b.heads[n-1].offset != at.offset {
		b.heads, b.request.Records = append(b.heads, at), append(b.request.Records, stored)
	}
	p.Records, p.Senders, p.Queues, p.paths = append(p.Records, int32(len(b.heads)-1)), append(p.Senders, sender), append(p.Queues, queue), append(p.paths, path)
	return nil
}

func senderOf(users *graph.Replica, path *graph.Path) (routed.Sender, error) {
	if path.Stop != nil {
		return routed.Sender{Binding: path.Stopped.Name, Stopped: path.Stop.Error()}, nil
	}
	id, err := users.Sender(path.Binding)
	return routed.Sender{Binding: path.Binding.Name, Identity: id}, err
}

// send starts the deliveries of a step, and frees its slot when they have ended.
func (s *step) send(ctx context.Context, fetched *broker.Fetched) {
	if len(s.batches) > 0 && s.end.offset > s.synced && !s.broker.Shard().SyncsAll() { // a power cut must not take an original whose copy stays
		s.synced, s.unstored = fetched.End, s.writer.Add(progressTable.Put(queueKey(&s.id), s.progress))
	}
	if !s.awaitStored(ctx) || len(s.batches) == 0 {
		fetched.Buffers.Release()
		<-s.slots
		return
	}
	var left atomic.Int32
	var failed atomic.Bool
	done := make(chan struct{})
	left.Store(int32(len(s.batches)))
	for _, b := range s.batches {
		for _, p := range b.parts {
			b.request.Parts, b.request.Routes = append(b.request.Parts, p.Part), append(b.request.Routes, p.route)
		}
		s.deliveries.Go(s.opts.Log, func() {
			b.results, b.err = deliverOp.Call(ctx, s.router, asServer(b.shard), &b.request)
			failed.CompareAndSwap(false, b.err != nil)
			s.mu.Lock()
			s.answered = append(s.answered, b)
			s.mu.Unlock()
			if left.Add(-1) == 0 {
				if !failed.Load() { // otherwise the shard may still read the records
					fetched.Buffers.Release()
				}
				<-s.slots
				close(done)
			}
			s.notify()
		})
	}
	if s.isMain {
		s.await(ctx, done)
	}
}

func (q *queue) await(ctx context.Context, done <-chan struct{}) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
	}
	q.applyAnswers()
}

// applyAnswers moves the cursors whose deliveries have ended.
func (q *queue) applyAnswers() {
	q.mu.Lock()
	answered := q.answered
	q.answered = nil
	q.mu.Unlock()
	for _, b := range answered {
		for i, p := range b.parts {
			if b.err == nil {
				q.applyResult(p, &b.results[i])
			} else if p.cursor != nil {
				p.cursor.busy = false
				p.cursor.wait(fmt.Errorf("shard %s does not take copies: %w", b.shard, b.err))
			}
		}
	}
}

func (q *queue) applyResult(p *part, r *routed.Result) {
	for rest := p.paths[r.Repeated:r.Handled]; len(rest) > 0; {
		same := 1
		for same < len(rest) && rest[same] == rest[0] {
			same++
		}
		rest[0].Count(int64(same))
		rest = rest[same:]
	}
	l, c := p.link, p.cursor
	if p.Epoch != l.current() || q.links[l.topic] != l {
		return
	}
	if later := r.Marks[len(r.Marks)-1].Epoch; later > p.Epoch { // the record of that epoch is lost, or this node no longer leads and cannot store one
		q.beginEpoch(l, *l.placer.placement, q.main.next, later)
		return
	}
	l.marks[p.batch.shard] = r.Marks
	if c == nil {
		return
	}
	c.busy, q.dirty = false, q.dirty || r.Handled > 0
	if r.Handled == len(p.Records) {
		c.advance(p.end, p.hold)
	} else {
		c.advance(p.batch.heads[p.Records[r.Handled]], refusedAt(p, r))
		c.maxBytes = min(max(2*r.Handled*c.head.size, minReadBytes), maxReadBytes)
	}
	if r.Pause > 0 {
		c.retryAt = time.Now().Add(max(r.Pause, minLimitedPause))
	}
}

// refusedAt returns the hold for the first copy that is not handled, if that copy was refused.
func refusedAt(p *part, r *routed.Result) *hold {
	if r.Refusal == nil {
		return nil
	}
	return &hold{p.batch.heads[p.Records[r.Handled]], r.Refusal}
}
