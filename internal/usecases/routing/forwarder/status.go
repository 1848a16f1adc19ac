package forwarder

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// status is an immutable snapshot of a queue's cursors.
type status struct {
	starts map[int64]start
	main   position
	behind []position
}

// position is a snapshot of a cursor.
type position struct {
	topic   routed.Topic
	next    offset
	head    head
	problem error
}

func (q *queue) snapshot() *status {
	s := &status{starts: q.progress.Starts, main: position{next: q.main.next, head: q.main.head, problem: q.main.problem}}
	for c := range q.cursors {
		s.behind = append(s.behind, position{c.link.topic, c.next, c.head, c.problem})
	}
	return s
}

func (q *queue) publish() {
	if len(q.bindings) > 0 {
		q.status.Store(q.snapshot())
	}
}

// destinationsOf returns a function that finds the destinations of a binding when they are first needed.
func (s *Service) destinationsOf(b *graph.Binding) func() map[string]uint64 {
	return sync.OnceValue(func() map[string]uint64 { return s.graph.Graph().Destinations(b) })
}

// lastFor returns the last of the cursors that serve a binding, and the problem of one of them. A pause counts only without another problem.
func (s *status) lastFor(b *graph.Binding, destinations func() map[string]uint64) (last position, problem error) {
	last, problem = s.main, s.main.problem
	for _, p := range s.behind {
		if _, serves := destinations()[p.topic.Name]; !serves {
			continue
		}
		if p.next < last.next {
			last = p
		}
		if problem == nil || p.problem != nil && errors.Is(problem, graph.ErrPaused) {
			problem = p.problem
		}
	}
	if first := s.starts[b.ID].Offset; last.next < first {
		last = position{next: first}
	}
	return last, problem
}

// queueStatus is a queue with its status, which is nil until all bindings of its topic have started there.
type queueStatus struct {
	index routed.Queue
	*status
}

// statusesOf returns those of a topic's queues in a shard that this node leads.
func (s *Service) statusesOf(b *broker.Broker, topic routed.Topic) []queueStatus {
	indexes, _ := b.Routed.Queues(topic)
	all, bindings := make([]queueStatus, len(indexes)), s.bindingsOf(topic)
	var running []*queue
	if led, ok := s.led.Load(b); ok {
		running = led.(*shard).queuesOf(topic) //nolint:forcetypeassert // the map has nothing else
	}
	for id, index := range indexes {
		all[id].index = index
		if id >= len(running) || running[id].index != index {
			continue
		}
		now := running[id].status.Load()
		if now != nil && !slices.ContainsFunc(bindings, func(b *graph.Binding) bool { _, started := now.starts[b.ID]; return !started }) {
			all[id].status = now
		}
	}
	return all
}

func (s *shard) queuesOf(topic routed.Topic) []*queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if src := s.sources[topic]; src != nil {
		return slices.Clone(src.queues)
	}
	return nil
}

// Progress measures the bindings of a topic in a shard that this node leads, in the queues from one on. Without bindings it is empty.
func (s *Service) Progress(b *broker.Broker, name string, fromQueue int32) (list []sample.Binding) {
	t, _ := b.Topic(name)
	topic := routed.Topic{Name: name, ID: t.ID}
	bindings := s.bindingsOf(topic)
	if len(bindings) == 0 {
		return nil
	}
	statuses, now := s.statusesOf(b, topic), b.Records.Now()
	for _, binding := range bindings {
		sum, destinations := sample.Binding{Name: binding.Name}, s.destinationsOf(binding)
		for _, q := range statuses[min(int(fromQueue), len(statuses)):] {
			if q.status == nil {
				lag, _ := q.index.Behind(0)
				sum.Add(&sample.Binding{Starting: true, Lag: lag})
				continue
			}
			last, problem := q.lastFor(binding, destinations)
			lag, lost := q.index.Behind(last.next)
			one := sample.Binding{Lag: lag, Lost: q.starts[binding.ID].Lost, LostAt: q.starts[binding.ID].LostAt}
			if lost > 0 && !t.Compacted() { // the queue has not counted these yet
				one.Lost, one.LostAt = one.Lost+lost, now.UnixMilli()
			}
			if problem != nil && !s.isResumed(problem) {
				one.Problem, one.Paused = problem.Error(), errors.Is(problem, graph.ErrPaused)
			}
			if lag > 0 && last.head.stored > 0 {
				one.LagAge = max(now.Sub(time.UnixMilli(last.head.stored)), 0)
				one.RetentionUse = retentionUse(b, &t, last.head.position, one.LagAge, lag*int64(last.head.size), len(statuses))
			}
			sum.Add(&one)
		}
		list = append(list, sum)
	}
	return list
}

// isResumed reports whether a problem is a pause that has ended since the cursor's last attempt.
func (s *Service) isResumed(problem error) bool {
	paused, ok := errors.AsType[*graph.PausedError](problem)
	if !ok {
		return false
	}
	b := s.graph.Graph().Binding(paused.Binding)
	return b == nil || !b.Paused
}

// retentionUse is how near a message is to its deletion, from 0 to 1: by its age, by the size of the log behind it, or by that of its topic or queue.
func retentionUse(b *broker.Broker, t *entry.Topic, at message.Position, age time.Duration, queueBytes int64, queues int) (use float64) {
	c, own, policy := b.Config(), entry.RetentionTime(t.Attributes), b.RetentionPolicy(t.Name)
	if t.Compacted() && own == 0 || policy.Keeps {
		return 0
	}
	if keep := cmp.Or(own, c.RetentionTime); keep > 0 && !policy.Spares {
		use = float64(age) / float64(keep)
	}
	if c.RetentionBytes > 0 && !c.Outlasts(own) && !policy.Protects() {
		use = max(use, float64(b.Shard().Applied()-at)/float64(c.RetentionBytes))
	}
	if limit, _ := strconv.ParseInt(t.Attributes[entry.AttributeRetentionBytes], 10, 64); limit > 0 {
		use = max(use, float64(queueBytes)*float64(queues)/float64(limit))
	}
	if limit, _ := strconv.ParseInt(t.Attributes[entry.AttributeQueueBytes], 10, 64); limit > 0 {
		use = max(use, float64(queueBytes)/float64(limit))
	}
	return min(use, 1)
}

type statusRequest struct {
	Topics  []string
	Control message.Position // up to which the asker knows the bindings
}

var statusOp = leader.Op[statusRequest, []sample.Binding]{Name: "binding-progress", Repeatable: true, Large: true}

func (s *Service) serveStatus(ctx context.Context, at leader.Shard, r statusRequest) (list []sample.Binding, _ error) {
	if err := s.control.AwaitApplied(ctx, r.Control); err != nil {
		return nil, err
	}
	for _, topic := range r.Topics {
		list = append(list, s.Progress(at.Broker, topic, 0)...)
	}
	return list, nil
}

// statusTime bounds the wait for a shard's answer.
const statusTime = 5 * time.Second

// ProgressOf measures the bindings of some topics in all shards, and names the shards that have not answered.
func (s *Service) ProgressOf(ctx context.Context, topics ...string) (byName map[string]sample.Binding, missing []string) {
	byShard := map[string][]string{}
	for _, name := range topics {
		t, _ := s.control.CatalogTopic(name)
		for shard := range t.Configs(s.router.Shards()) {
			byShard[shard] = append(byShard[shard], name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	shards, control := slices.Sorted(maps.Keys(byShard)), s.control.Shard().Applied()
	lists, errs := leader.Each(shards, func(shard string) ([]sample.Binding, error) {
		return statusOp.Call(ctx, s.router, asServer(shard), statusRequest{byShard[shard], control})
	})
	byName = map[string]sample.Binding{}
	for i, list := range lists {
		if errs[i] != nil {
			missing = append(missing, shards[i])
		}
		for k := range list {
			sum := byName[list[k].Name]
			sum.Add(&list[k])
			byName[list[k].Name] = sum
		}
	}
	return byName, missing
}

// Figures returns this node's part of each binding: the progress in its shards, and the copies that it has made.
func (s *Service) Figures() []sample.Binding {
	var list []sample.Binding
	g := s.graph.Graph()
	for b := range s.led.Range {
		for _, topic := range s.sourceTopics() {
			list = append(list, s.Progress(b.(*broker.Broker), string(topic), 0)...) //nolint:forcetypeassert // the map has nothing else
		}
	}
	leads, controlled := s.control.Leader().Here, s.control.Controlled() // only an ended approval stops a declared binding
	for _, b := range g.Bindings("") {
		one := sample.Binding{Name: b.Name, Copies: b.Copies.Load()}
		if leads && (!b.Declared || controlled) && !b.Paused && !b.AwaitsConsent {
			if err := b.StoppedBy(s.graph.Check(b)); err != nil { // also while no message waits
				one.Problem = err.Error()
			}
		}
		if one.Copies > 0 || one.Problem != "" || leads && (b.From.IsTopic() || b.Paused) {
			one.Owner = s.graph.Owner(&b.Creator)
			list = append(list, one)
		}
	}
	return sample.SumBindings(list)
}

// Sample is Figures for the node's periodic reading, with the rates since the last one.
func (s *Service) Sample() []sample.Binding {
	s.sampling.Lock()
	defer s.sampling.Unlock()
	list, counts, now := s.Figures(), map[string]int64{}, time.Now()
	for i := range list {
		b := &list[i]
		counts[b.Name], b.Rate = b.Copies, sample.Rate(b.Copies, s.sampled[b.Name], now.Sub(s.sampledAt))
	}
	s.sampled, s.sampledAt = counts, now
	return list
}
