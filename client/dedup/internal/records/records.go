package records

import (
	"cmp"
	"strings"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// Names are the records of one message. Marker and Scoped are empty if the key is not scoped by topic.
type Names struct {
	Plain  string // NAME/KEY, the only record that earlier versions read and write
	Marker string // NAME@/KEY: Plain does not count for all topics. It must not expire before Plain.
	Scoped string // NAME@TOPIC/KEY
}

// Of names the records of a message that is known by a key.
func Of(name string, m *client.Delivery, key string) Names {
	names := Names{Plain: name + "/" + key}
	if m.Topic == "" || generated(key) && key == m.ID() {
		return names
	}
	topic := m.Topic
	if message.IsDLQTopic(topic) {
		topic = cmp.Or(m.Message().Topic, topic)
	}
	names.Marker, names.Scoped = name+"@/"+key, name+"@"+topic+"/"+key
	return names
}

// generated reports whether an ID has the form of those that clients generate, which are unique across topics.
func generated(id string) bool {
	return len(id) >= 32 && strings.TrimLeft(id, "0123456789ABCDEFabcdef") == ""
}
