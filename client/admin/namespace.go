package admin

import "github.com/metaqio/metaq/internal/transport/protocol"

// namespacedHeaderFields are the request header fields that contain a topic or group name. "b" is the one-letter name of the topic field in
// a send request.
var namespacedHeaderFields = [...]string{"topic", "b", "group", "groupName", "consumerGroup", "producerGroup"}

// addNamespace adds the namespace prefix to the topic and group names in a request header.
func (c *Client) addNamespace(e *protocol.Ext) {
	for _, field := range namespacedHeaderFields {
		value, _ := e.Get(field)
		if name := string(value); name != "" && name != ConsumerGroup && !c.ns.Has(name) {
			e.Set(field, c.ns.Wrap(name))
		}
	}
}
