package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// EnsureTopic creates a topic as the caller's first send would. It serves callers that must know the topic's queues before they send.
func (a *Admin) EnsureTopic(ctx context.Context, name string) (entry.Topic, error) {
	err := a.f.Store.Admit(&a.caller.Identity, admission.Use, admission.Topic.Named(name))
	if err == nil {
		err = a.f.Registry.FromTemplate(ctx, name, message.TopicAutoCreate, 0, a.caller.Addr)
	}
	t, exists := a.f.Store.CatalogTopic(name)
	if exists && err != nil && refusal.Of(err).Reason == refusal.TopicNotFound { // it was made meanwhile, on other shards
		err = nil
	}
	return t, err
}
