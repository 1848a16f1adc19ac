package grpcapi

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

func isReport(topic string, m *v2.Message) bool {
	return message.IsRetryTopic(topic) && m.GetUserProperties()[failure.PropertyID] != ""
}

// report passes on what a consumer says about a message that it is going to give back.
func (c call) report(ctx context.Context, topic string, m *v2.Message) error {
	given := m.GetUserProperties()
	// The non-numeric timer makes a leader of an older release refuse the report, which it would otherwise deliver.
	props := message.AppendProperty(nil, message.PropertyTimerDelayMs, "report")
	props = message.AppendProperty(props, message.PropertyError, failure.Clean(given[message.PropertyError]))
	for _, name := range []string{failure.PropertyID, failure.PropertyAfter} {
		if hasControl(given[name]) || len(given[name]) > maxLabelBytes {
			return refuse(v2.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "the property %s has a control character, or more than %d bytes", name, maxLabelBytes)
		}
		props = message.AppendProperty(props, name, given[name])
	}
	return c.session.ReportFailure(ctx, &sending.Request{Topic: []byte(topic), QueueID: anyQueue, MaxReconsume: -1, Properties: props, Body: []byte{0}})
}

// reportRoute returns the route of a retry topic that does not exist yet. A producer needs one to send reports.
func (c call) reportRoute(resource *v2.Resource, asked *v2.Endpoints) []*v2.MessageQueue {
	shard := &v2.Broker{Name: c.server.catalog.Config().Name, Endpoints: c.endpoints(asked)}
	return []*v2.MessageQueue{{Topic: resource, Permission: v2.Permission_WRITE, Broker: shard, AcceptMessageTypes: acceptedTypes("")}}
}
