package source

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// SetConsume enables or disables consumption for the given groups.
func (b *Broker) SetConsume(ctx context.Context, groups []protocol.SubscriptionGroupConfig, enabled bool) error {
	return each(ctx, groups, func(ctx context.Context, g protocol.SubscriptionGroupConfig) error {
		if g.ConsumeEnable == enabled {
			return nil
		}
		g.ConsumeEnable, g.Attributes = enabled, map[string]string{} // those of a request are changes
		_, err := b.c.call(ctx, b.Address, protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &g))
		return err
	})
}

// MarkOrdered gives topics the order flag. A broker without the permission to write refuses the sends of such topics only.
func (b *Broker) MarkOrdered(ctx context.Context, topics []protocol.TopicConfig) error {
	return each(ctx, topics, func(ctx context.Context, t protocol.TopicConfig) error {
		if t.Order {
			return nil
		}
		t.Order = true
		return b.putTopic(ctx, &t, "")
	})
}

// retiredID is the brokerId of a 4.x broker that has given up its name. As a slave it does not displace the new master.
const retiredID = "99"

// Demote has a 4.x broker register as a slave from now on.
func (b *Broker) Demote(ctx context.Context) error {
	return b.set(ctx, map[string]string{"brokerId": retiredID})
}

// Retire has the broker refuse ordered sends, send-backs and new groups. Call it only when another master has taken its name: it registers as read-only.
func (b *Broker) Retire(ctx context.Context) error {
	return b.set(ctx, map[string]string{"brokerPermission": "4", "autoCreateSubscriptionGroup": "false"})
}

// RefuseReads makes a slave refuse all pulls. Consumers fall back to the slave whenever its broker name has no master, and would then skip
// the shard's messages at the offsets of late arrivals.
func (b *Broker) RefuseReads(ctx context.Context) error {
	return b.set(ctx, map[string]string{"brokerPermission": "0"})
}

// RefuseSends has the broker refuse all sends until the year 2100. It still delivers delayed messages and ends transactions.
func (b *Broker) RefuseSends(ctx context.Context) error {
	return b.set(ctx, map[string]string{"startAcceptSendRequestTimeStamp": "4102444800000"})
}

// set changes settings, and reads them back: a broker ignores those that it does not know.
func (b *Broker) set(ctx context.Context, settings map[string]string) error {
	var body []byte
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		body = fmt.Appendf(body, "%s=%s\n", name, settings[name])
	}
	if _, err := b.c.call(ctx, b.Address, protocol.ReqUpdateBrokerConfig, nil, body); err != nil {
		return err
	}
	now, err := b.Settings(ctx)
	for name, value := range settings {
		if err == nil && now[name] != value {
			err = fmt.Errorf("%s has not taken the setting %s=%s", b.Address, name, value)
		}
	}
	return err
}
