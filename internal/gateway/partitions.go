package gateway

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// These operations are for clients that address queues by partition numbers, and whose groups have a coordinator.

type awaitRequest struct {
	Reads       []broker.QueueRead
	Wait        time.Duration
	Uncommitted bool `cbor:",omitempty"`
}

type specialRequest struct {
	Topic string
	Queue int32
	Which admin.SpecialOffset
}

var (
	partitionsOp  = leader.Op[[]string, map[string]partitions.Table]{Name: "partitions", Repeatable: true}
	topicRowsOp   = leader.Op[[]string, map[string]entry.Topic]{Name: "topic-rows", Repeatable: true}
	appendOp      = leader.Op[*broker.AppendRequest, broker.Appended]{Name: "append"}
	fetchOp       = leader.Op[*broker.FetchRequest, []broker.Fetched]{Name: "fetch", Repeatable: true, Large: true}
	awaitOp       = leader.Op[awaitRequest, none]{Name: "await-messages", Repeatable: true}
	findTimeOp    = leader.Op[Seek, queue.Found]{Name: "find-born", Repeatable: true}
	findSpecialOp = leader.Op[specialRequest, queue.Found]{Name: "find-special", Repeatable: true}
	setOffsetsOp  = leader.Op[*pulling.SetRequest, []*refusal.Error]{Name: "set-offsets", Repeatable: true}
	offsetsOfOp   = leader.Op[string, []pulling.QueueOffset]{Name: "offsets-of", Repeatable: true, Large: true}
	endResetsOp   = leader.Op[string, none]{Name: "end-resets"}
)

func (g *Gateway) handlePartitions() {
	handle(g, partitionsOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, names []string) (map[string]partitions.Table, error) {
		return b.Admin(c).Partitions(ctx, names)
	})
	handle(g, topicRowsOp, func(_ context.Context, b *broker.Broker, _ *broker.Caller, names []string) (map[string]entry.Topic, error) {
		rows := map[string]entry.Topic{}
		for _, name := range names {
			if row, ok := b.CatalogTopic(name); ok {
				rows[name] = row
			}
		}
		return rows, nil
	})
	handle(g, appendOp, serveAppend)
	handle(g, fetchOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r *broker.FetchRequest) ([]broker.Fetched, error) {
		return b.Fetch(ctx, c, r)
	})
	handle(g, awaitOp, func(ctx context.Context, b *broker.Broker, _ *broker.Caller, r awaitRequest) (none, error) {
		b.AwaitMessages(ctx, r.Reads, r.Uncommitted, r.Wait)
		return none{}, nil
	})
	handle(g, findTimeOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, s Seek) (queue.Found, error) {
		if err := b.Admit(c, admission.Lookup, admission.Topic.Named(s.Topic)); err != nil {
			return queue.Found{}, err
		}
		return b.Admin(c).FindTime(ctx, s.Topic, s.Queue, s.Time)
	})
	handle(g, findSpecialOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r specialRequest) (queue.Found, error) {
		if err := b.Admit(c, admission.Lookup, admission.Topic.Named(r.Topic)); err != nil {
			return queue.Found{}, err
		}
		return b.Admin(c).FindSpecial(ctx, r.Topic, r.Queue, r.Which)
	})
	leader.Handle(g.router, setOffsetsOp, func(ctx context.Context, s leader.Shard, r *pulling.SetRequest) ([]*refusal.Error, error) {
		c, err := g.callerAt(ctx, s)
		if err != nil {
			return nil, err
		}
		return s.SetOffsets(ctx, c, r, func() bool {
			current, err := leader.Ask[bool](ctx, s.Callback, none{})
			return current && err == nil
		})
	})
	handle(g, offsetsOfOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, group string) ([]pulling.QueueOffset, error) {
		return b.OffsetsOf(ctx, c, group)
	})
	handle(g, endResetsOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, group string) (none, error) {
		return none{}, b.EndResets(ctx, c, group)
	})
}

func serveAppend(ctx context.Context, b *broker.Broker, c *broker.Caller, r *broker.AppendRequest) (broker.Appended, error) {
	return b.Append(ctx, c, r)
}

// Shards names all shards, the control shard first.
func (g *Gateway) Shards() []string { return g.router.Shards() }

// Leader returns the leader of a shard, for a protocol that redirects its clients to the leader.
func (g *Gateway) Leader(shard string) broker.Leader { return g.router.Leader(shard) }

// Partitions returns the table of each topic. The control shard's leader is needed only for queues that have no number yet; after its error,
// the tables are those that this node has.
func (s *Session) Partitions(ctx context.Context, topics ...entry.Topic) ([]partitions.Table, error) {
	tables, shards := make([]partitions.Table, len(topics)), s.router.Shards()
	var outdated []string
	for i := range topics {
		if tables[i] = partitions.Of(s.router.Catalog().Records, &topics[i]); !tables[i].Covers(&topics[i], shards) {
			outdated = append(outdated, topics[i].Name)
		}
	}
	if outdated == nil {
		return tables, nil
	}
	updated, err := call(ctx, s, partitionsOp, s.router.Control(), outdated)
	for i := range topics {
		if table, ok := updated[topics[i].Name]; ok && err == nil && table.TopicID == topics[i].ID {
			tables[i] = table
		}
	}
	return tables, err
}

// LatestTopics returns those of the topics that the control shard's leader has. This node's replica may trail.
func (s *Session) LatestTopics(ctx context.Context, names []string) (map[string]entry.Topic, error) {
	return call(ctx, s, topicRowsOp, s.router.Control(), names)
}

// Append is [broker.Broker.Append] at a shard.
func (s *Session) Append(ctx context.Context, shard string, r *broker.AppendRequest) (broker.Appended, error) {
	op := appendOp
	op.Repeatable = r.Sequence != nil
	return call(ctx, s, op, shard, r)
}

// Fetch is [broker.Broker.Fetch] at a shard.
func (s *Session) Fetch(ctx context.Context, shard string, r *broker.FetchRequest) ([]broker.Fetched, error) {
	return call(ctx, s, fetchOp, shard, r)
}

// AwaitMessages is [broker.Broker.AwaitMessages] at a shard.
func (s *Session) AwaitMessages(ctx context.Context, shard string, reads []broker.QueueRead, uncommitted bool, wait time.Duration) error {
	return errorOf(poll(ctx, s, awaitOp, shard, wait, false, func(left time.Duration) awaitRequest { return awaitRequest{reads, left, uncommitted} }))
}

// FindTime is [admin.Admin.FindTime] at a shard.
func (s *Session) FindTime(ctx context.Context, shard string, seek Seek) (queue.Found, error) {
	return call(ctx, s, findTimeOp, shard, seek)
}

// FindSpecial is [admin.Admin.FindSpecial] at a shard.
func (s *Session) FindSpecial(ctx context.Context, shard, topic string, id int32, which admin.SpecialOffset) (queue.Found, error) {
	return call(ctx, s, findSpecialOp, shard, specialRequest{topic, id, which})
}

// SetOffsets is [pulling.Service.SetOffsets] at a shard. The request is current until ctx ends or this node loses the lead of the control shard.
func (s *Session) SetOffsets(ctx context.Context, shard string, r *pulling.SetRequest) ([]*refusal.Error, error) {
	to, err := s.target(shard)
	if err != nil {
		return nil, err
	}
	to.Callback = leader.NewCallback(func(ctx context.Context, _ none) (bool, error) {
		control := s.router.Catalog()
		ctx = control.InTerm(ctx, control.Leader().Term) // a local question has the term of the shard that asks
		return control.ConfirmLead(ctx) == nil && ctx.Err() == nil, nil
	})
	return setOffsetsOp.Call(ctx, s.router, to, r)
}

// OffsetsOf is [pulling.Service.OffsetsOf] at a shard.
func (s *Session) OffsetsOf(ctx context.Context, shard, group string) ([]pulling.QueueOffset, error) {
	return call(ctx, s, offsetsOfOp, shard, group)
}

// EndResets is [pulling.Service.EndResets] at all shards that have a leader.
func (s *Session) EndResets(ctx context.Context, group string) error {
	return callAll(ctx, s, s.router.Shards(), endResetsOp, group)
}
