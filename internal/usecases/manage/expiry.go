package manage

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/message"
)

// The coordinator of Kafka's groups decides which groups expire. These are its steps, which the server takes by itself.

// haveOffsetsOp changes nothing, but a replaced leader must not answer it.
var haveOffsetsOp = Define("have-offsets", func(_ context.Context, s Shard, groups []string) ([]bool, error) {
	return s.admin().HaveOffsets(groups), nil
})

// HaveOffsets reports for each group whether any shard has offsets of it. It fails if a shard does not answer.
func (m *Service) HaveOffsets(ctx context.Context, groups []string) ([]bool, error) {
	parts, missing, err := haveOffsetsOp.All(ctx, m, &broker.Caller{Identity: admission.ServerIdentity()}, groups)
	have := make([]bool, len(groups))
	for _, part := range parts {
		for i, has := range part {
			have[i] = have[i] || has
		}
	}
	return have, RequireAll(missing, err)
}

// ExpireGroups is [admin.Admin.ExpireGroups]. This node has to lead the control shard.
func (m *Service) ExpireGroups(ctx context.Context, groups []string, audited bool) (expired []string, _ error) {
	c := &broker.Caller{Identity: admission.ServerIdentity()}
	if audited {
		c.User = audit.Server
	}
	expired, err := m.catalog.Admin(c).ExpireGroups(ctx, groups)
	if len(expired) > 0 {
		m.Settle(ctx)
	}
	return expired, err
}

// AtGroupLimit reports whether max-groups, or max-topics for its retry topic, would refuse a new group.
func (m *Service) AtGroupLimit() bool {
	return cmp.Or(m.catalog.Registry.CheckGroups("", 0), m.catalog.Registry.CheckTopics(message.RetryTopic(""), 0)) != nil
}
