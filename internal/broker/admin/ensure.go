package admin

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// EnsureTopic creates a topic as the caller's first send would. It serves callers that must know the topic's queues before they send.
func (a *Admin) EnsureTopic(ctx context.Context, name string) (entry.Topic, error) {
	err := a.f.Store.Admit(&a.caller.Identity, admission.Use, admission.Topic.Named(name))
	switch {
	case err != nil:
	case a.caller.Traits().CountsPartitions && a.f.Store.Config().AutoCreateTopics:
		err = a.ensurePartitioned(ctx, name)
	default:
		err = a.f.Registry.FromTemplate(ctx, name, message.TopicAutoCreate, 0, a.caller.Addr)
	}
	t, exists := a.f.Store.CatalogTopic(name)
	if exists && err != nil && refusal.Of(err).Reason == refusal.TopicNotFound { // it was made meanwhile, on other shards
		err = nil
	}
	return t, err
}

// ensurePartitioned creates a missing topic with default-queues queues in all shards together.
func (a *Admin) ensurePartitioned(ctx context.Context, name string) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	if a.topicRow(name) != nil {
		return nil
	}
	if err := cmp.Or(a.checkTopicName(name), a.f.Registry.CheckRefused(name)); err != nil {
		return err
	}
	count := a.f.Store.Config().DefaultQueues
	if err := a.setPartitions(ctx, &PartitionRequest{Topic: name, Count: count}, false); err != nil {
		return err
	}
	a.f.Store.Log.Info("topic created by a send", "topic", name, "partitions", count, "client", a.caller.Addr.String())
	return nil
}
