package metrics

import (
	"maps"
	"sync"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// warnings has entries only for topics with a warning. A topic that is deleted and created again is another key.
type warnings struct {
	mu      sync.Mutex // guards byTopic; no other lock is taken while it is held
	byTopic map[*queue.Topic]sample.SendWarnings
}

// Warn adds to the warnings of a topic.
func (m *Meters) Warn(t *queue.Topic, w sample.SendWarnings) {
	m.warnings.mu.Lock()
	defer m.warnings.mu.Unlock()
	if m.warnings.byTopic == nil {
		m.warnings.byTopic = map[*queue.Topic]sample.SendWarnings{}
	}
	w.Add(m.warnings.byTopic[t])
	m.warnings.byTopic[t] = w
}

// Warnings returns the warnings of a topic.
func (m *Meters) Warnings(t *queue.Topic) sample.SendWarnings {
	m.warnings.mu.Lock()
	defer m.warnings.mu.Unlock()
	return m.warnings.byTopic[t]
}

// forgetWarnings drops the warnings of deleted topics.
func (m *Meters) forgetWarnings() {
	m.store.Shard.RLock()
	defer m.store.Shard.RUnlock()
	m.warnings.mu.Lock()
	defer m.warnings.mu.Unlock()
	maps.DeleteFunc(m.warnings.byTopic, func(t *queue.Topic, _ sample.SendWarnings) bool { return t.Gone() })
}
