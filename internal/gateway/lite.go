package gateway

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A lite topic gets its messages on one shard, but all shards of the parent know its subscriptions: when the number of queues or shards changes,
// older messages stay where they are.

type groupTopic struct{ Group, Topic string }

var (
	syncLiteOp     = leader.Op[*lite.Request, none]{Name: "sync-lite", Repeatable: true}
	consumesLiteOp = leader.Op[groupTopic, bool]{Name: "consumes-lite", Repeatable: true}
	receiveLiteOp  = leader.Op[*popping.Request, broker.Received]{Name: "receive-lite", Repeatable: true, Large: true}
)

func (g *Gateway) handleLite() {
	handle(g, syncLiteOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *lite.Request) (none, error) {
		return none{}, b.SyncLite(ctx, c, r)
	})
	handle(g, consumesLiteOp, func(_ context.Context, b *broker.Broker, c *broker.Caller, in groupTopic) (bool, error) {
		return b.ConsumesLite(c, in.Group, in.Topic)
	})
}

// ChooseLite chooses the queue for a message of a lite topic, and returns the message's properties with the light queue added. The
// properties must not name another light queue.
func (r *Route) ChooseLite(name string, properties []byte) (Queue, []byte, error) {
	if err := lite.CheckName(name); err != nil {
		return Queue{}, nil, err
	}
	if !message.HasLights(r.Topic.Name) {
		return Queue{}, nil, refusal.New(refusal.InvalidParameter, "topic %s cannot have lite topics: it is a system, retry or dead-letter topic", r.Topic.Name)
	}
	q, err := r.Choose(Queue{ID: -1}, name)
	return q, message.AppendProperty(properties, message.PropertyMultiDispatch, queue.LiteQueue(r.Topic.Name, name)), err
}

// liteShard names the shard that gets the messages of a lite topic.
func (s *Session) liteShard(topic, name string) string {
	if t, ok := s.router.Catalog().CatalogTopic(topic); ok {
		if r := s.routeOf(t); len(r.open) > 0 {
			return r.queueOfKey(slices.Sorted(slices.Values(r.open)), name).Shard
		}
	}
	return s.router.ShardsWithLeader()[0]
}

// liteSet identifies the subscriptions that a session replays together.
type liteSet struct{ clientID, group, topic string }

// liteState is what a session replays to a new leader.
type liteState struct {
	syncing sync.Mutex // held during SyncLite, so that all shards and the session see one order

	// The session's lock guards the following.
	names    map[liteSet]map[string]bool
	replayed map[string]bool // the shards that were sent a replay during SyncLite; nil outside it
}

// SyncLite changes the client's lite subscriptions on all shards of the parent topic. A shard that is down learns them when it has a leader again.
// The session needs a peer, which is told of evictions if it implements [lite.Peer].
func (s *Session) SyncLite(ctx context.Context, r *lite.Request) (err error) {
	if s.peer == nil {
		return refusal.New(refusal.InvalidParameter, "lite subscriptions need a connection over which the broker can speak first")
	}
	s.lite.syncing.Lock()
	defer s.lite.syncing.Unlock()
	s.mu.Lock()
	s.lite.replayed = map[string]bool{}
	s.mu.Unlock()
	shards, required := s.liteShards(r)
	_, errs := leader.Each(shards, func(shard string) (none, error) { return call(ctx, s, syncLiteOp, shard, r) })
	for i, failed := range errs {
		if silent := refusal.NotExecuted(failed) || refusal.OutcomeUnknown(failed); !silent || required[shards[i]] || !slices.Contains(errs, nil) {
			err = cmp.Or(err, failed)
		}
	}
	s.mu.Lock()
	outdated, current := slices.Collect(maps.Keys(s.lite.replayed)), r
	s.lite.replayed = nil
	if err == nil {
		s.lite.apply(r)
	}
	if len(outdated) > 0 && r.Action != lite.RemoveAll {
		current = s.lite.request(liteSet{r.ClientID, r.Group, r.Topic})
	}
	s.mu.Unlock()
	if err == nil { // those replays lacked this change; a failure means another replay
		leader.Each(outdated, func(shard string) (none, error) { return call(ctx, s, syncLiteOp, shard, current) })
	}
	return err
}

// liteShards lists the shards that a request goes to. Those in which it moves an offset are required to answer.
func (s *Session) liteShards(r *lite.Request) (shards []string, required map[string]bool) {
	t, _ := s.router.Catalog().CatalogTopic(r.Topic)
	required = map[string]bool{}
	if r.Start.Kind != lite.Committed {
		for _, name := range r.Names {
			required[s.liteShard(r.Topic, name)] = true
		}
	}
	all := slices.DeleteFunc(slices.Clone(s.router.Shards()), func(shard string) bool { _, ok := t.On(shard); return !ok })
	if t.Name == "" || len(all) == 0 {
		return []string{s.router.Control()}, required // the control shard reports the error
	}
	if shards = slices.DeleteFunc(slices.Clone(all), func(shard string) bool { return s.router.Leader(shard).ID == 0 && !required[shard] }); len(shards) == 0 {
		shards = all
	}
	return shards, required
}

func (l *liteState) apply(r *lite.Request) {
	key := liteSet{r.ClientID, r.Group, r.Topic}
	if r.Action == lite.RemoveAll {
		delete(l.names, key)
		return
	}
	if l.names == nil {
		l.names = map[liteSet]map[string]bool{}
	}
	if l.names[key] == nil || r.Action == lite.Replace {
		l.names[key] = map[string]bool{}
	}
	for _, name := range r.Names {
		if r.Action == lite.Remove {
			delete(l.names[key], name)
		} else {
			l.names[key][name] = true
		}
	}
}

// request returns the request that gives a leader one set of subscriptions.
func (l *liteState) request(key liteSet) *lite.Request {
	return &lite.Request{Action: lite.Replace, ClientID: key.clientID, Group: key.group, Topic: key.topic, Names: slices.Collect(maps.Keys(l.names[key]))}
}

// replay returns the requests that give the leader of a shard all subscriptions.
func (l *liteState) replay(shard string) (all []*lite.Request) {
	if l.replayed != nil {
		l.replayed[shard] = true
	}
	for key := range l.names {
		all = append(all, l.request(key))
	}
	return all
}

// evicted passes an eviction on to the peer. Shards may see competing subscriptions in different orders, so only the lite topic's own shard counts.
func (s *Session) evicted(shard string, e *lite.Eviction) {
	if shard != s.liteShard(e.Topic, e.Name) {
		return
	}
	s.lite.syncing.Lock() // the eviction may be the answer to a running sync
	defer s.lite.syncing.Unlock()
	s.mu.Lock()
	delete(s.lite.names[liteSet{e.ClientID, e.Group, e.Topic}], e.Name)
	s.mu.Unlock()
	if peer, ok := s.peer.(lite.Peer); ok {
		peer.LiteEvicted(*e)
	}
}

// LiteEvicted implements [lite.Peer].
func (a *attachment) LiteEvicted(e lite.Eviction) { a.notify(notice{Evicted: &e}, 0) }

// SubscribesLite reports whether the session has lite subscriptions of a group below a topic, possibly an empty set.
func (s *Session) SubscribesLite(clientID, group, topic string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lite.names[liteSet{clientID, group, topic}] != nil
}

// ConsumesLite reports whether any shard sees a sign that a group receives lite topics of a topic: see [lite.Service.Consumes].
func (s *Session) ConsumesLite(ctx context.Context, group, topic string) (bool, error) {
	answers, errs := leader.Each(s.router.FilterWithLeader(s.shardsOf(topic)), func(shard string) (bool, error) {
		return call(ctx, s, consumesLiteOp, shard, groupTopic{group, topic})
	})
	if slices.Contains(errs, nil) {
		return slices.Contains(answers, true), nil
	}
	return false, errs[0]
}
