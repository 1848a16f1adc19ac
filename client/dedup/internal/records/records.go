package records

import (
	"cmp"
	"strings"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

// Names contains the names of one message's records in a store. Marker and Scoped are empty if the key is not scoped by topic.
type Names struct {
	Plain  string // NAME/KEY, the only record that earlier versions read and write
	Marker string // NAME@/KEY; if present, Scoped decides instead of Plain. It must not expire before Plain.
	Scoped string // NAME@TOPIC/KEY, the record for the key within one topic
}

// Of returns the record names for message m, which key identifies. name is the name of the Dedup. A generated message ID is not scoped by
// topic, and a dead letter is scoped by its original topic.
func Of(name string, m *client.Delivery, key string) Names {
	names := Names{Plain: name + "/" + key}
	if m.Topic == "" || isGeneratedID(key) && key == m.ID() {
		return names
	}
	topic := m.Topic
	if message.IsDLQTopic(topic) {
		topic = cmp.Or(m.Message().Topic, topic)
	}
	names.Marker, names.Scoped = name+"@/"+key, name+"@"+topic+"/"+key
	return names
}

// isGeneratedID reports whether id has the form of a client-generated message ID. Such IDs are unique across topics.
func isGeneratedID(id string) bool {
	return len(id) >= 32 && strings.TrimLeft(id, "0123456789ABCDEFabcdef") == ""
}
