package messaging

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// perSendProperties describe one send and not the message's content, like those that direct its delivery.
var perSendProperties = []string{message.PropertyUniqueKey, message.PropertyRegion, message.PropertyTraceOn, message.PropertyCluster, message.PropertyBinding}

// SendCopy sends the body and properties of a stored message to its topic again, with a new id and without delay.
func (s *Service) SendCopy(ctx context.Context, c *broker.Caller, at manage.Ref) (Sent, error) {
	old, err := s.browse.WholeMessage(ctx, c, at)
	switch {
	case err != nil:
		return Sent{}, err
	case s.manage.SystemTopics()(old.Topic):
		return Sent{}, invalid("the message is in %s, which is the server's own topic: copy its original", old.Topic)
	case old.Compression != "":
		return Sent{}, invalid("the %s body of the message is damaged, or too large to be decompressed", old.Compression)
	}
	var pairs [][2]string
	for name, value := range old.Properties {
		if !slices.Contains(perSendProperties, name) && !sending.DirectsDelivery(name) {
			pairs = append(pairs, [2]string{name, value})
		}
	}
	clear(old.Properties)
	for _, p := range sending.ConfinePairs(pairs, old.Topic) {
		old.Properties[p[0]] = p[1]
	}
	return s.Send(ctx, c, old.Topic, Outgoing{BodyBase64: old.Bytes(), OrderKey: old.OrderKey, Properties: old.Properties})
}
