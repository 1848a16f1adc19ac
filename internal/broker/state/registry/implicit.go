package registry

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// oldTemplate is another name of TBW102, which many applications still set as their createTopicKey.
const oldTemplate = "AUTO_CREATE_TOPIC_KEY"

// Implicit returns the topic that a name stands for while no such topic exists: the template under its old name, or the retry topic that a
// group's first heartbeat will create. Consumers ask for that route before the heartbeat, and not again for 30 s. Implicit creates nothing.
func (reg *Registry) Implicit(name string) (t entry.Topic, ok bool) {
	c := reg.store.Config()
	if name == oldTemplate {
		return entry.Topic{Name: name, ReadQueues: c.DefaultQueues, WriteQueues: c.DefaultQueues, Perm: permTemplate}, c.AutoCreateTopics
	}
	group, ok := message.GroupOfRetryTopic(name)
	if !ok || !c.MayCreateGroup(group) {
		return t, false
	}
	g := entry.DefaultGroup(group)
	return reg.NewRetryTopic(&g)
}
