package forwarder

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

const (
	// tidyPeriod is how often a shard deletes the records of topics and bindings that are gone.
	tidyPeriod = time.Minute
	// restartPause is between two attempts to reach the control shard, and before a queue goes on after a panic.
	restartPause = 250 * time.Millisecond
)

// shard forwards the sources of one shard during one term.
type shard struct {
	*Service
	broker *broker.Broker
	writer *records.Writer

	mu      sync.Mutex // guards sources and their queues; only the goroutine of Lead adds and removes them
	sources map[routed.Topic]*source
}

// source is the running queues of a topic.
type source struct {
	first    routed.Queue // the index of queue 0, which is another one if the shard has lost the topic and got it again
	queues   []*queue
	bindings []*graph.Binding
	life     context.Context //nolint:containedctx // it ends with the source, whose queues start one by one
	stop     context.CancelFunc
	running  panics.Tasks
}

// Lead forwards the topics of a shard until ctx ends, which it has to when this node loses the lead.
func (s *Service) Lead(ctx context.Context, b *broker.Broker) error {
	sh := &shard{Service: s, broker: b, writer: records.NewWriter(b.Records), sources: map[routed.Topic]*source{}}
	var writing sync.WaitGroup
	defer writing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	writing.Go(func() {
		sh.writer.Run(ctx, func(err error) {
			s.opts.Log.Warn("bindings wait, because a shard cannot store their progress", "shard", b.Config().Name, "error", err)
		})
	})
	s.led.Store(b, sh)
	defer s.led.CompareAndDelete(b, sh)
	for ctx.Err() == nil {
		bindings, exchanges := graph.Bindings.Changed(s.control.Records), graph.Exchanges.Changed(s.control.Records)
		if sh.isNeeded() {
			sh.run(ctx)
			continue
		}
		select {
		case <-bindings:
		case <-exchanges: // the first delayed one has brought its topic
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *shard) isNeeded() bool {
	return len(s.sourceTopics()) > 0 || progressTable.Len(s.broker.Records) > 0 || s.broker.Routed.HasCursors()
}

// run follows the bindings and the shard's topics for as long as it is needed.
func (s *shard) run(ctx context.Context) {
	defer func() {
		for topic := range s.sources {
			s.stopSource(topic)
		}
	}()
	for s.catchUp(ctx) != nil { // an earlier leader may have known more bindings
		if !period.Sleep(ctx, restartPause) {
			return
		}
	}
	tidy := time.NewTicker(tidyPeriod)
	defer tidy.Stop()
	var bindings <-chan struct{}
	for seen, stale := int64(0), true; ctx.Err() == nil; {
		catalog := s.broker.CatalogChanged()
		topics, next, complete := s.broker.ChangedTopics(seen)
		seen = next
		if stale || len(topics) > 0 || !complete {
			bindings, stale = graph.Bindings.Changed(s.control.Records), false
			s.reconcile(ctx)
		}
		select {
		case <-bindings:
			stale = true
		case <-catalog:
		case <-tidy.C:
			s.tidy(ctx)
			if !s.isNeeded() {
				return
			}
		case <-ctx.Done():
		}
	}
}

// reconcile starts and stops queues, and wakes those whose bindings have changed.
func (s *shard) reconcile(ctx context.Context) {
	wanted := map[routed.Topic]bool{}
	for _, name := range s.sourceTopics() {
		t, _ := s.broker.Topic(string(name))
		topic := routed.Topic{Name: string(name), ID: t.ID}
		if bindings := s.bindingsOf(topic); len(bindings) > 0 {
			wanted[topic] = s.startSource(ctx, topic, bindings)
		}
	}
	for topic := range s.sources {
		if !wanted[topic] {
			s.stopSource(topic)
		}
	}
}

// startSource runs all queues that a topic has in this shard, and reports whether it has any.
func (s *shard) startSource(ctx context.Context, topic routed.Topic, bindings []*graph.Binding) bool {
	indexes, created := s.broker.Routed.Queues(topic)
	if old := s.sources[topic]; old != nil && (len(indexes) < len(old.queues) || indexes[0] != old.first) {
		s.stopSource(topic)
	}
	if len(indexes) == 0 {
		return false
	}
	src := s.sources[topic]
	if src == nil {
		src = &source{first: indexes[0]}
		src.life, src.stop = context.WithCancel(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sources[topic] = src
	for id := len(src.queues); id < len(indexes); id++ {
		from := routed.Source{Topic: topic, Shard: s.broker.Config().Name, Queue: int32(id)}
		src.queues = append(src.queues, s.newQueue(from, indexes[id]))
		src.running.Go(s.opts.Log, func() { s.runQueue(src, id, created) })
	}
	if !slices.Equal(bindings, src.bindings) {
		src.bindings = bindings
		for _, q := range src.queues {
			q.notify()
		}
	}
	return true
}

func (s *shard) newQueue(id routed.Source, index routed.Queue) *queue {
	return &queue{shard: s, id: id, index: index, wake: make(chan struct{}, 1), links: map[routed.Topic]*link{}, unsettled: map[*link]struct{}{}}
}

// runQueue runs a queue of a source, and begins again from its records after a panic.
func (s *shard) runQueue(src *source, id int, created message.Position) {
	for ctx := src.life; ctx.Err() == nil; period.Sleep(ctx, restartPause) {
		s.mu.Lock()
		q := s.newQueue(src.queues[id].id, src.queues[id].index)
		src.queues[id] = q
		s.mu.Unlock()
		q.unstored = s.writer.Add()
		if !q.awaitStored(ctx) { // the changes of its predecessor
			return
		}
		if panicked := panics.Catch(func() { q.load(created); q.run(ctx) }); panicked != nil {
			panicked.Log(s.opts.Log)
		}
	}
}

func (s *shard) stopSource(topic routed.Topic) {
	src := s.sources[topic]
	src.stop()
	src.running.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sources, topic)
}

// tidy deletes the records of sources without bindings, and those about deleted destinations.
func (s *shard) tidy(ctx context.Context) {
	isUnused := func(key string) bool {
		from, rest := routed.CutTopic(key)
		_, rest, _ = strings.Cut(rest, "/")
		to, _ := routed.CutTopic(rest)
		return s.sources[from] == nil && len(s.bindingsOf(from)) == 0 || rest != "" && !s.exists(to)
	}
	unused := func() []records.Change {
		return append(s.deletions("", isUnused), s.broker.Routed.UnusedCursors(func(from, to routed.Topic) bool {
			return len(s.bindingsOf(from)) > 0 && s.exists(to)
		})...)
	}
	if len(unused()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	if s.catchUp(ctx) == nil { // a copy may have overtaken its binding on the way to this node
		_ = s.broker.Records.WriteAll(ctx, unused()...) // the next period repeats it
	}
}
