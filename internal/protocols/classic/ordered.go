package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// getTopicAndOrder is getTopic, and tells a client that asks that it may pipeline sends without losing their order.
func getTopicAndOrder(ctx context.Context, r *request) *protocol.Command {
	answer := getTopic(ctx, r)
	if _, asked := r.Ext.Get(protocol.FieldOrdered); asked {
		answer.Ext.SetBool(protocol.FieldOrdered, true)
	}
	return answer
}
