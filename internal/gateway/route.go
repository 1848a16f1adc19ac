package gateway

import (
	"context"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

var ensureTopicOp = leader.Op[string, entry.Topic]{Name: "ensure-topic", Repeatable: true}

func (g *Gateway) handleTopics() {
	handle(g, ensureTopicOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, name string) (entry.Topic, error) {
		t, err := b.Admin(c).EnsureTopic(ctx, name)
		if err == nil {
			g.opts.Settle(ctx)
		}
		return t, err
	})
}

// Queue names a queue of a topic, or leaves the choice open.
type Queue struct {
	Shard string // "": any
	ID    int32  // negative: any
}

// Route chooses the queues for the messages of one request.
type Route struct {
	Topic           entry.Topic
	router          *leader.Router
	open            []string         // the shards that take messages
	roundRobinIndex int              // chooses one shard for all messages that do not name a shard
	layout          *orderkey.Layout // see keyLayout
}

// Route returns the route for sending to a topic, and creates the topic if that is allowed.
func (s *Session) Route(ctx context.Context, topic string) (r *Route, err error) {
	t, ok := s.router.Catalog().CatalogTopic(topic)
	switch {
	case ok:
	case strings.HasPrefix(topic, "%") || message.ValidTopic(topic) != nil || message.IsSystemTopic(topic): // the broker has its rules for these
		t = entry.Topic{Name: topic, WriteQueues: 1, Perm: config.PermWrite}
	default:
		if t, err = call(ctx, s, ensureTopicOp, s.router.Control(), topic); err != nil {
			return nil, err
		}
	}
	return s.RouteTo(t)
}

// RouteTo returns the route for sending to a topic of the catalog.
func (s *Session) RouteTo(t entry.Topic) (*Route, error) {
	r := s.routeOf(t)
	if len(r.open) == 0 {
		return nil, refusal.New(refusal.NoPermission, "topic %s takes no messages: it, or the broker, is not writable", t.Name)
	}
	return r, nil
}

// Writable reports whether some shard takes messages of a topic.
func (s *Session) Writable(t entry.Topic) bool { return len(s.routeOf(t).open) > 0 }

func (s *Session) routeOf(t entry.Topic) *Route {
	r, catalog := &Route{Topic: t, router: s.router, roundRobinIndex: rand.Int()}, s.router.Catalog()
	for _, shard := range s.router.Shards() {
		if own, ok := t.On(shard); ok && own.WriteQueues > 0 && own.Perm&catalog.Config().SettingsOf(shard).Permission&config.PermWrite != 0 {
			r.open = append(r.open, shard)
		}
	}
	return r
}

// ChooseRanked chooses the shard for a message with a priority. A topic always uses the same shard, or the next shard while that one has no
// leader, because priorities order only the messages of one shard and push consumers receive from all shards at once.
func (r *Route) ChooseRanked() Queue {
	shards := slices.Sorted(slices.Values(r.open))
	first := int(crc32.ChecksumIEEE([]byte(r.Topic.Name)) % uint32(len(shards)))
	for i := range shards {
		if shard := shards[(first+i)%len(shards)]; r.router.Leader(shard).ID != 0 {
			return Queue{shard, -1}
		}
	}
	return Queue{shards[first], -1}
}

// Choose chooses the shard for a message, and also the queue if the message has an order key. A message with an order key goes to the queue
// that the Go client would choose, even while that queue's shard is down.
func (r *Route) Choose(q Queue, orderKey string) (Queue, error) {
	all := r.router.Shards()
	if q.Shard == "" && q.ID >= 0 {
		q.Shard = all[max(slices.IndexFunc(all, func(shard string) bool { _, ok := r.Topic.On(shard); return ok }), 0)]
	}
	shards := r.open
	if q.Shard != "" {
		if _, err := r.router.Resolve(q.Shard); err != nil {
			return q, err
		}
		shards = []string{q.Shard}
		if !slices.Contains(r.open, q.Shard) {
			return q, refusal.New(refusal.InvalidParameter, "topic %s is written only in shard %s", r.Topic.Name, strings.Join(r.open, ", "))
		}
	}
	switch {
	case q.ID >= 0:
	case orderKey != "":
		q = r.queueOfKey(slices.Sorted(slices.Values(shards)), orderKey)
	case q.Shard == "":
		if led := slices.DeleteFunc(slices.Clone(shards), func(shard string) bool { return r.router.Leader(shard).ID == 0 }); len(led) > 0 {
			shards = led
		}
		q.Shard = shards[r.roundRobinIndex%len(shards)]
	}
	return q, nil
}

// KeyOf returns the key that chooses the queue of a message with some properties, or "".
func (r *Route) KeyOf(properties []byte) string { return string(r.keyLayout().KeyOf(properties)) }

// keyLayout is computed at its first use, because most sends have no key.
func (r *Route) keyLayout() *orderkey.Layout {
	if r.layout == nil {
		r.layout = new(r.router.Catalog().LayoutOf(&r.Topic))
	}
	return r.layout
}

// queueOfKey picks one of the write queues of some shards, which are sorted, by an order key.
func (r *Route) queueOfKey(shards []string, orderKey string) Queue {
	writable := make(orderkey.Queues, len(shards))
	for i, shard := range shards {
		own, _ := r.Topic.On(shard)
		writable[i] = orderkey.Range{Shard: shard, Count: own.WriteQueues}
	}
	shard, id := writable.At(r.keyLayout().Index([]byte(orderKey), writable))
	return Queue{shard, id}
}
