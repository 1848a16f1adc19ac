package manage

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/confirm"
)

// StateOf returns the identity and the configuration of a topic or a group, which are empty if there is none. The caller has admitted the reader.
// A topic has the queues at which its resize ends, so the steps change nothing.
func (m *Service) StateOf(kind admission.Kind, name string) confirm.State {
	var id uint64
	state := confirm.State{}
	if g, ok := m.catalog.Group(name); ok && kind == admission.Group {
		id, state = g.ID, confirm.StateOf(groupConfig(&g))
	} else if t, ok := m.catalog.CatalogTopic(name); ok && kind == admission.Topic {
		after := m.catalog.Admin(resizer).AfterResize(&t)
		id, state = t.ID, confirm.StateOf(topicConfig(new(after.Any())))
		if after.Shards != nil {
			byShard := map[string]TopicConfig{}
			for shard, config := range after.Configs(m.shards()) {
				byShard[shard] = topicConfig(&config)
			}
			state = confirm.StateOf(map[string]any{"shards": byShard})
		}
	} else {
		return state
	}
	state["id"] = strconv.FormatUint(id, 10)
	return state
}
