package admin

import "github.com/metaqio/metaq/internal/transport/protocol"

// nameFields are the fields of request headers that name a topic or a group. b is the topic of a send.
var nameFields = [...]string{"topic", "b", "group", "groupName", "consumerGroup", "producerGroup"}

// qualify puts the names in a request's header into the namespace.
func (c *Client) qualify(e *protocol.Ext) {
	for _, field := range nameFields {
		value, _ := e.Get(field)
		if name := string(value); name != "" && name != ConsumerGroup && !c.ns.Has(name) {
			e.Set(field, c.ns.Wrap(name))
		}
	}
}
