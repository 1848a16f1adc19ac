package fallback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// defaultQueues is the default of RocketMQ's own tools.
const defaultQueues = 8

// CreateTopic creates a topic on the broker that the change names, or on all.
func CreateTopic(ctx context.Context, c *admin.Client, name string, ch manage.TopicChange) error {
	config := admin.TopicConfig{Broker: ch.Shard, ReadQueues: defaultQueues, WriteQueues: defaultQueues, Perm: admin.PermRead | admin.PermWrite}
	if err := applyToTopic(&config, ch); err != nil {
		return err
	}
	switch t, err := c.Topic(ctx, name); {
	case err == nil && len(chosen(t, ch.Shard)) > 0:
		return fmt.Errorf("topic %s exists already; `metaq topic update` changes it", name)
	case err != nil && !errors.Is(err, admin.ErrNotThere):
		return err
	}
	return c.PutTopic(ctx, name, config)
}

// UpdateTopic changes a topic on the broker that the change names, or on all that have it.
func UpdateTopic(ctx context.Context, c *admin.Client, name string, ch manage.TopicChange) error {
	t, err := c.Topic(ctx, name)
	if err != nil {
		return err
	}
	configs := chosen(t, ch.Shard)
	if len(configs) == 0 {
		return fmt.Errorf("topic %s on broker %s %w", name, ch.Shard, admin.ErrNotThere)
	}
	for i := range configs {
		if err := applyToTopic(&configs[i], ch); err != nil {
			return err
		}
	}
	return putConfigs(ctx, c, name, configs)
}

// chosen returns the topic's configuration on one broker, or on all if the name is empty.
func chosen(t admin.Topic, broker string) []admin.TopicConfig {
	return slices.DeleteFunc(t.Brokers, func(b admin.TopicConfig) bool { return broker != "" && b.Broker != broker })
}

func applyToTopic(c *admin.TopicConfig, ch manage.TopicChange) error {
	read, write := cmp.Or(ch.ReadQueues, ch.Queues), cmp.Or(ch.WriteQueues, ch.Queues)
	set(&c.ReadQueues, read)
	set(&c.WriteQueues, write)
	set(&c.Order, ch.Ordered)
	set(&c.MultiTag, ch.MultiTag)
	if ch.Readable != nil { // --perm sets both
		c.Perm = 0
		if *ch.Readable {
			c.Perm |= admin.PermRead
		}
		if *ch.Writable {
			c.Perm |= admin.PermWrite
		}
	}
	c.Attributes = ch.Attributes
	return CheckUnread(c.ReadQueues, c.WriteQueues, ch.Force || cmp.Or(read, write) == nil)
}

// CheckUnread refuses more queues for writing than for reading, unless force is set.
func CheckUnread(read, write int32, force bool) error {
	if write > read && !force {
		return cli.Usagef("%d queues are written and %d are read: what is in the others is not consumed; --force does it all the same", write, read)
	}
	return nil
}

// putConfigs stores the configurations of a topic: as one change if they are the same for all brokers.
func putConfigs(ctx context.Context, c *admin.Client, topic string, configs []admin.TopicConfig) error {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	common := configs[0]
	common.Broker = ""
	differs := func(config admin.TopicConfig) bool { config.Broker = ""; return !reflect.DeepEqual(config, common) }
	if len(configs) == len(brokers) && !slices.ContainsFunc(configs, differs) {
		configs = []admin.TopicConfig{common}
	}
	for _, config := range configs {
		if err := c.PutTopic(ctx, topic, config); err != nil {
			return err
		}
	}
	return nil
}

// set changes a value if another one is given.
func set[T any](value, to *T) {
	if to != nil {
		*value = *to
	}
}
