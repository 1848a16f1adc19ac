package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// listConfigResources lists what has settings: topics and brokers. Version 0 asks only for subscriptions to the metrics of clients.
func (c *call) listConfigResources(in *kmsg.ListConfigResourcesRequest, out *kmsg.ListConfigResourcesResponse) {
	if err := c.server.catalog.Admit(c.caller, admission.Lookup, admission.Cluster.Any()); err != nil {
		out.ErrorCode = c.fail(ofCluster, err)
		return
	}
	kinds := in.ResourceTypes
	if len(kinds) == 0 && in.Version > 0 {
		kinds = []int8{int8(kmsg.ConfigResourceTypeTopic), int8(kmsg.ConfigResourceTypeBroker)}
	}
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		var names []string
		switch kmsg.ConfigResourceType(kind) {
		case kmsg.ConfigResourceTypeTopic:
			names = c.visibleTopics()
		case kmsg.ConfigResourceTypeBroker:
			for _, b := range c.brokers().sorted() {
				names = append(names, strconv.Itoa(int(b.NodeID)))
			}
		case kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig:
		default:
			out.ConfigResources, out.ErrorCode = nil, c.fail(ofCluster, refuse(code.UnsupportedVersion, "there is no type %d of resources", kind))
			return
		}
		for _, name := range names {
			out.ConfigResources = append(out.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: kind})
		}
	}
}
