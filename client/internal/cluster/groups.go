package cluster

import (
	"context"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// GroupAttribute asks the broker for an attribute of a consumer group. It is empty if the group does not have it.
func (b *Broker) GroupAttribute(ctx context.Context, group, name string) (string, error) {
	var config protocol.SubscriptionGroupConfig
	err := b.links.CallInto(ctx, b.Address(), protocol.ReqGetSubscriptiongroupConfig, &protocol.GetSubscriptionGroupRequest{Group: group}, nil, &config)
	if err != nil {
		b.FailsOver(err)
	}
	return config.Attributes[name], err
}
