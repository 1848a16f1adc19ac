package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Purged is the result of a purge.
type Purged struct {
	Messages int64 `json:"messages" doc:"That were deleted."`
}

var purgeOp = Define("purge-topic", func(ctx context.Context, s Shard, name string) (int64, error) {
	return s.admin().PurgeTopic(ctx, name)
})

var checkPurgeOp = DefineRead("check-purge", func(_ context.Context, s Shard, name string) (none struct{}, _ error) {
	return none, s.admin().CheckPurge(name)
})

// PurgeTopic deletes the stored messages of a topic on all shards. The topic and the offsets of its groups stay. It fails if a shard does not answer,
// although the others have deleted theirs.
func (m *Service) PurgeTopic(ctx context.Context, c *broker.Caller, name string) (p Purged, _ error) {
	if err := m.Admit(c, admission.Delete, admission.Topic.Named(name)); err != nil {
		return p, err
	}
	if _, _, err := checkPurgeOp.ofTopic(ctx, m, c, name, name); refusal.Is(err, refusal.Conflict) { // before any shard deletes
		return p, err
	}
	counts, missing, err := purgeOp.ofTopic(ctx, m, c, name, name)
	for _, n := range counts {
		p.Messages += n
	}
	return p, RequireAll(missing, err)
}
