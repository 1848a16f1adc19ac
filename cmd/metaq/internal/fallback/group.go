package fallback

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// CreateGroup creates a group on one broker, or on all if the name is empty.
func CreateGroup(ctx context.Context, c *admin.Client, name, broker string, ch manage.GroupChange) error {
	switch g, err := c.Group(ctx, name); {
	case err == nil && len(onBroker(g, broker)) > 0:
		return fmt.Errorf("group %s exists already; `metaq group update` changes it", name)
	case err != nil && !errors.Is(err, admin.ErrNotThere):
		return err
	}
	config := admin.DefaultGroup()
	config.Broker = broker
	applyToGroup(&config, ch)
	return c.PutGroup(ctx, name, config)
}

// UpdateGroup changes a group on one broker, or on all that have it if the name is empty.
func UpdateGroup(ctx context.Context, c *admin.Client, name, broker string, ch manage.GroupChange) error {
	g, err := c.Group(ctx, name)
	if err != nil {
		return err
	}
	configs := onBroker(g, broker)
	if len(configs) == 0 {
		return fmt.Errorf("group %s on broker %s %w", g.Name, broker, admin.ErrNotThere)
	}
	shards, err := c.Shards(ctx)
	if err != nil {
		return err
	}
	if broker == "" && len(shards) == len(configs) { // the shards of a cluster share one configuration
		configs = configs[:1]
		configs[0].Broker = ""
	}
	for _, config := range configs {
		applyToGroup(&config, ch)
		if err := c.PutGroup(ctx, g.Name, config); err != nil {
			return err
		}
	}
	return nil
}

func applyToGroup(c *admin.GroupConfig, ch manage.GroupChange) {
	set(&c.ConsumeEnable, ch.Consume)
	set(&c.BroadcastEnable, ch.Broadcast)
	set(&c.FromMinEnable, ch.FromMin)
	set(&c.Orderly, ch.Orderly)
	set(&c.NotifyChanges, ch.Notify)
	set(&c.RetryMaxTimes, ch.RetryMax)
	set(&c.RetryQueues, ch.RetryQueues)
	set(&c.TimeoutMinutes, ch.TimeoutMinutes)
	c.Attributes = ch.Attributes
}

// onBroker gives the group's configurations on the broker of a name, or all if the name is empty.
func onBroker(g admin.Group, broker string) (configs []admin.GroupConfig) {
	for _, b := range g.Brokers {
		if broker == "" || b.Broker == broker {
			configs = append(configs, b)
		}
	}
	return configs
}

// DeleteGroup deletes a group from all brokers, and returns the retry and dead-letter topics that it had.
func DeleteGroup(ctx context.Context, c *admin.Client, name string, d manage.GroupDeletion) (topics []string, err error) {
	if err := c.DeleteGroup(ctx, name, !d.KeepOffsets); err != nil {
		return nil, err
	}
	all, err := c.Topics(ctx)
	for _, t := range all {
		if err == nil && manage.BelongsToGroup(t.Name, name) {
			topics = append(topics, t.Name)
			if d.Topics {
				err = c.DeleteTopic(ctx, t.Name)
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("group %s is deleted, but not its topics: %w", name, err)
	}
	return topics, nil
}
