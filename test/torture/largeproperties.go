package torture

import "bytes"

// paddingProperty is larger than a record's field for properties.
const paddingProperty, paddingBytes = "padding", 40_000

func init() {
	register(feature{name: "large properties", rare: true, protocols: []protocol{overClassic, overGRPC}, produce: func(a *actor) {
		a.sendPersistently(a.newMessage(func(m *message) { m.padded = a.oneIn(4) && a.topic.server == "" })) // an import reads as RocketMQ's clients do
	}})
}

// properties are those of the message's sender; most have none.
func (m *message) properties() map[string]string {
	if !m.padded {
		return nil
	}
	return map[string]string{paddingProperty: string(bytes.Repeat(m.body()[:numberBytes], paddingBytes/numberBytes))}
}

// checkProperties fails the run if a stored message lacks its large property.
func (a *actor) checkProperties(m *message, stored map[string]string) {
	if got := stored[paddingProperty]; got != m.properties()[paddingProperty] {
		a.fail("body", nil, "%s is stored with %d bytes of its large property", m, len(got))
	}
}
