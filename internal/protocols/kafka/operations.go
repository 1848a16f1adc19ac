package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
)

// operationActions has the action that a caller needs for each of Kafka's operations.
type operationActions map[kmsg.ACLOperation]admission.Action

var (
	actionsOnTopic = operationActions{
		kmsg.ACLOperationRead: admission.Consume, kmsg.ACLOperationWrite: admission.Send, kmsg.ACLOperationCreate: admission.Create,
		kmsg.ACLOperationDelete: admission.Delete, kmsg.ACLOperationAlter: admission.Change, kmsg.ACLOperationDescribe: admission.Lookup,
		kmsg.ACLOperationDescribeConfigs: admission.Lookup, kmsg.ACLOperationAlterConfigs: admission.Change,
	}
	actionsOnCluster = operationActions{
		kmsg.ACLOperationCreate: admission.Create, kmsg.ACLOperationAlter: admission.Operate, kmsg.ACLOperationDescribe: admission.Lookup,
		kmsg.ACLOperationClusterAction: admission.Operate, kmsg.ACLOperationDescribeConfigs: admission.Lookup,
		kmsg.ACLOperationAlterConfigs: admission.Configure, kmsg.ACLOperationIdempotentWrite: admission.Connect,
	}
)

// authorizedOperations returns a bit for each operation that the caller may perform.
func (c *call) authorizedOperations(actions operationActions, on func(admission.Action) admission.Resource) (bits int32) {
	for operation, action := range actions {
		if c.server.catalog.Permits(c.caller, action, on(action)) {
			bits |= 1 << operation
		}
	}
	return bits
}

func (c *call) topicOperations(kafka string) int32 {
	topic := admission.Topic.Named(names.StoredTopic(kafka))
	return c.authorizedOperations(actionsOnTopic, func(admission.Action) admission.Resource { return topic })
}

func (c *call) clusterOperations() int32 {
	return c.authorizedOperations(actionsOnCluster, func(action admission.Action) admission.Resource {
		switch action {
		case admission.Create:
			return admission.Topic.Any()
		case admission.Connect:
			return admission.Client.Any()
		default:
			return admission.Cluster.Any()
		}
	})
}
