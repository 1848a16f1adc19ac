package registry

import (
	"encoding/json"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// RefusedTopics is the control shard's table with a [RefusedTopic] for each name that no send may create. Part of the on-disk format.
const RefusedTopics = "refused-topics"

// RefusedTopic is a request to create a topic with settings, which was refused. Clients like MirrorMaker send all the same, and a topic
// with the defaults would then delete what they have asked to keep.
type RefusedTopic struct {
	Until  int64  `json:"until"` // ms since 1970
	Reason string `json:"reason"`
}

// CheckRefused refuses to create a topic on first use while a refusal of its creation is remembered, or an application for it is approved.
func (reg *Registry) CheckRefused(name string) error {
	reg.store.Shard.RLock()
	row := reg.store.Records.Table(RefusedTopics).Get([]byte(name))
	permit := reg.store.Records.Table(admission.TopicPermits).Get([]byte(name))
	reg.store.Shard.RUnlock()
	if _, exists := reg.store.CatalogTopic(name); !exists && permit != nil && permit.Value == "true" {
		return refusal.New(refusal.TopicNotFound, "topic[%s] not exist: it was deleted, and a send would not give it the approved settings. Apply for it again, or create it", name)
	}
	var refused RefusedTopic
	if row == nil || json.Unmarshal([]byte(row.Value), &refused) != nil || refused.Until <= reg.store.Now() {
		return nil
	}
	return refusal.New(refusal.TopicNotFound, "topic[%s] not exist: create it. No send does until %s, because its creation was refused: %s",
		name, time.UnixMilli(refused.Until).UTC().Format(time.RFC3339), refused.Reason)
}
