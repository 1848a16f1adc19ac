package registry

import (
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// oldTemplate is another name of TBW102, which many applications still set as their createTopicKey.
const oldTemplate = "AUTO_CREATE_TOPIC_KEY"

// Implicit is the topic that a name stands for as long as there is none: the template under its old name, or the retry topic of a group that
// its first heartbeat will make. Consumers ask for that route before the heartbeat, and not again for 30 s. It makes nothing.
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
