package torture

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/internal/base/overflow"
	wire "github.com/metaqio/metaq/message"
)

const (
	largePropertiesName = "large properties"
	// paddingProperty is larger than a record's field for properties.
	paddingProperty, paddingBytes = "padding", 34_000
	// maxMessageBytes is enough for one padded message in a request.
	maxMessageBytes = 60 << 10
)

// In a topic with this feature, the other producers pad some messages too.
func init() {
	register(feature{name: largePropertiesName, rare: true, protocols: allProtocols, produce: func(a *actor) { a.sendPersistently(a.newMessage(nil)) }})
}

// choosePadding decides whether the next message gets the large property. An import reads as RocketMQ's clients do, so its source has none.
// Other protocols would not see so large a header of AMQP or STOMP.
func (a *actor) choosePadding() bool {
	const padded = 25 // one in so many
	return slices.Contains(a.topic.features, featureNamed(largePropertiesName)) && a.topic.server == "" && !a.feature.java && !a.feature.queues && a.oneIn(padded)
}

// properties are those of the message's sender; most have none.
func (m *message) properties() map[string]string {
	if !m.padded {
		return nil
	}
	return map[string]string{paddingProperty: string(bytes.Repeat(m.body()[:numberBytes], paddingBytes/numberBytes))}
}

// checkPadding fails the run if the actor has read a message with another large property than was sent. The Java driver reports no properties.
func (a *actor) checkPadding(m *message, got string) {
	if want := m.properties()[paddingProperty]; got != want && (a.feature == nil || !a.feature.java) {
		a.fail("body", m, "%s has got %s with a large property of %d bytes, which differs from the %d that were sent", a.name, m, len(got), len(want))
	}
}

// identifyRecord is identify for a record in its stored form.
func (a *actor) identifyRecord(stored *wire.Record) *message {
	r := overflow.Whole(stored)
	padding, _ := wire.Property(r.Properties, paddingProperty)
	return a.identify(r.Body, string(padding))
}
