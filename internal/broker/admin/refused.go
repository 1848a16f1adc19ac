package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
)

var refusedTopics = records.Table[registry.RefusedTopic](registry.RefusedTopics)

const (
	// RefusalTime is for how long no send creates a topic whose creation was refused.
	RefusalTime = 24 * time.Hour
	// MaxRefusals bounds the remembered refusals. New ones replace the oldest.
	MaxRefusals = 10_000
)

// RememberRefusals keeps sends from creating some topics. It takes the reason by the name of each topic, for at most MaxRefusals topics.
func (a *Admin) RememberRefusals(ctx context.Context, reasons map[string]string) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	var changes []records.Change
	now := a.f.Store.Now()
	for name, reason := range reasons {
		if a.topicRow(name) == nil {
			changes = append(changes, refusedTopics.Put(name, registry.RefusedTopic{Until: now + RefusalTime.Milliseconds(), Reason: reason}))
		}
	}
	var others []records.Row[registry.RefusedTopic]
	for row := range refusedTopics.Ascend(a.f.Records, "") {
		if _, renewed := reasons[row.Key]; !renewed {
			others = append(others, row)
		}
	}
	slices.SortFunc(others, func(x, y records.Row[registry.RefusedTopic]) int { return cmp.Compare(y.Value.Until, x.Value.Until) })
	capacity := MaxRefusals - len(changes)
	for i, row := range others {
		if i >= capacity || row.Value.Until <= now {
			changes = append(changes, refusedTopics.Delete(row.Key))
		}
	}
	return a.f.Records.WriteAll(ctx, changes...)
}

// refusalDeletion returns the command that forgets the refusal of a topic, if there is a refusal.
func (a *Admin) refusalDeletion(topic string) []entry.Command {
	if _, ok := refusedTopics.Get(a.f.Records, topic); !ok {
		return nil
	}
	return []entry.Command{&entry.PutRecord{Table: string(refusedTopics), Key: topic}}
}
