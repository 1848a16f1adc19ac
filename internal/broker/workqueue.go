package broker

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
)

// Depth counts a group's unfinished messages of a topic; see [popping.Service.Depth].
func (b *Broker) Depth(c *Caller, group, topic string) (popping.Depth, error) {
	if err := b.Admit(c, admission.ReadProgress, admission.Group.Named(group)); err != nil {
		return popping.Depth{}, err
	}
	return b.popping.Depth(group, topic)
}

// Unleased names the messages that Depth counts as ready.
func (b *Broker) Unleased(c *Caller, group, topic string) ([]popping.Unleased, error) {
	if err := b.Admit(c, admission.ReadProgress, admission.Group.Named(group)); err != nil {
		return nil, err
	}
	return b.popping.Unleased(group, topic)
}

// PurgeReady has a group skip its unleased messages of a topic; see [popping.Service.Purge]. Any consumer of the group may do that, as it may
// acknowledge them.
func (b *Broker) PurgeReady(ctx context.Context, c *Caller, group, topic string) (int64, error) {
	if err := b.Admit(c, admission.Consume, admission.Consumption([]byte(group), []byte(topic))); err != nil {
		return 0, err
	}
	return b.popping.Purge(ctx, group, topic)
}
