package gateway

import (
	"context"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Part describes the queues of a topic on one shard. Its Perm is limited by the shard's permission.
type Part struct {
	Shard string
	entry.Topic
}

// HasShard reports whether the cluster has a shard.
func (g *Gateway) HasShard(name string) bool { return slices.Contains(g.router.Shards(), name) }

// Layout lists the parts of a topic in a stable order, also those whose shard is down. For a topic that its first use would create, it lists the
// parts that the topic would get, and creates nothing.
func (g *Gateway) Layout(topic string) (parts []Part, err error) {
	conf := g.router.Catalog().Config()
	t, ok := g.router.Catalog().CatalogTopic(topic)
	switch {
	case ok:
	case message.IsDLQTopic(topic) || message.IsRetryTopic(topic):
		return nil, refusal.New(refusal.TopicNotFound, "topic %s does not exist: it is created with the group's first such message", topic)
	case !conf.AutoCreateTopics:
		return nil, &refusal.Error{
			Reason: refusal.TopicNotFound, Name: topic,
			Text: fmt.Sprintf("topic %s does not exist, and auto-create-topics is off: create it with `metaq topic create`", topic),
		}
	default:
		t = entry.Topic{Name: topic, ReadQueues: conf.DefaultQueues, WriteQueues: conf.DefaultQueues, Perm: config.PermRead | config.PermWrite}
		if shards := g.router.Catalog().Registry.TemplateShards(); shards != nil {
			t = g.router.Catalog().Registry.On(t, shards...)
		}
	}
	for _, shard := range g.router.Shards() {
		if own, ok := t.On(shard); ok {
			own.Perm &= conf.SettingsOf(shard).Permission
			parts = append(parts, Part{shard, own})
		}
	}
	return parts, nil
}

// Seek asks for the first offset of a queue, unless End or Time is set.
type Seek struct {
	Topic  string
	Queue  int32
	End    bool  // the offset of the next message
	Stable bool  `cbor:",omitempty"` // with End: the first offset of an open transaction, if there is one
	Time   int64 // ms: that of the first message stored then or later
}

var seekOp = leader.Op[Seek, message.QueueOffset]{Name: "seek", Repeatable: true}

func serveSeek(ctx context.Context, b *broker.Broker, c *broker.Caller, s Seek) (message.QueueOffset, error) {
	if err := b.Admit(c, admission.Lookup, admission.Topic.Named(s.Topic)); err != nil {
		return 0, err
	}
	switch t, ok := b.Topic(s.Topic); {
	case !ok:
		return 0, refusal.New(refusal.TopicNotFound, "shard %s has no topic %s", b.Config().Name, s.Topic)
	case s.Queue >= max(t.ReadQueues, t.WriteQueues):
		return 0, refusal.New(refusal.InvalidQueue, "topic %s has no queue %d: it has %d on each shard", s.Topic, s.Queue, max(t.ReadQueues, t.WriteQueues))
	case s.Time != 0:
		return b.Admin(c).SearchOffset(ctx, s.Topic, s.Queue, s.Time, false)
	case s.End && s.Stable:
		return b.StableEnd(s.Topic, s.Queue), nil
	}
	return b.Bound(ctx, c, s.Topic, s.Queue, s.End)
}

// Seek finds an offset in a queue of a shard.
func (s *Session) Seek(ctx context.Context, shard string, seek Seek) (message.QueueOffset, error) {
	return call(ctx, s, seekOp, shard, seek)
}
