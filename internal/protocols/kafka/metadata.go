package kafka

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// brokerID shortens the random ID of a node.
func brokerID(node uint64) int32 { return int32(node & math.MaxInt32) }

func brokerIDs(nodes []uint64) (ids []int32) {
	for _, node := range nodes {
		ids = append(ids, brokerID(node))
	}
	return ids
}

// brokers is the nodes that serve the protocol, by their IDs.
type brokers map[int32]kmsg.MetadataResponseBroker

func (c *call) brokers() brokers {
	all := brokers{}
	for node, address := range c.NodeAddrs() {
		host, text, _ := net.SplitHostPort(address) // the server has made it
		port, _ := strconv.Atoi(text)
		all[brokerID(node)] = kmsg.MetadataResponseBroker{NodeID: brokerID(node), Host: host, Port: int32(port)}
	}
	return all
}

func (all brokers) sorted() []kmsg.MetadataResponseBroker {
	return slices.SortedFunc(maps.Values(all), func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
}

// leaderOf returns the broker that leads a shard, or -1.
func (c *call) leaderOf(shard string, all brokers) int32 {
	node := c.server.gateway.Leader(shard).ID
	if _, serves := all[brokerID(node)]; serves && node != 0 {
		return brokerID(node)
	}
	if node != 0 && len(all) > 0 {
		c.server.log.Debug("the leader of a shard is not known to serve Kafka's clients: set kafka-port on all nodes", "shard", shard)
	}
	return -1
}

func (c *call) control() string { return c.server.catalog.Config().Name }

// The kinds of endpoints that DescribeCluster can ask for.
const brokerEndpoint, controllerEndpoint = 1, 2

func (c *call) describeCluster(in *kmsg.DescribeClusterRequest, out *kmsg.DescribeClusterResponse) {
	if in.EndpointType != brokerEndpoint {
		result := code.UnsupportedEndpointType
		if in.EndpointType == controllerEndpoint {
			result = code.MismatchedEndpointType
		}
		out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, refuse(result, "this is the endpoint of a broker: use bootstrap.servers"))
		return
	}
	if in.IncludeClusterAuthorizedOperations {
		out.ClusterAuthorizedOperations = c.clusterOperations()
	}
	all := c.brokers()
	out.ClusterID, out.ControllerID = c.server.catalog.Config().Cluster, c.leaderOf(c.control(), all)
	for _, b := range all.sorted() {
		out.Brokers = append(out.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
	}
}

func (c *call) metadata(in *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	all := c.brokers()
	out.Brokers, out.ClusterID, out.ControllerID = all.sorted(), new(c.server.catalog.Config().Cluster), c.leaderOf(c.control(), all)
	if in.IncludeClusterAuthorizedOperations {
		out.AuthorizedOperations = c.clusterOperations()
	}
	stale := c.hasOnlyCheckpoint()
	names := c.requestedTopics(in, out)
	topics := make([]*topic, len(names))
	for i, name := range names {
		topics[i] = c.topicToDescribe(name, in.AllowAutoTopicCreation || in.Version < 4)
	}
	c.confirmMissing(topics)
	c.addTables(topics...)
	shards := c.describeShards(all)
	for i, t := range topics {
		described := extend(&out.Topics)
		if t.err == nil && stale {
			t.err = code.LeaderNotAvailable
		} else if t.err == nil {
			t.err = c.reserve(int(t.table.Len()))
		}
		described.Topic, described.ErrorCode = &names[i], c.fail(ofMetadata, t.err)
		if t.err == nil {
			described.TopicID, described.Partitions = t.id(), describePartitions(t, shards)
		}
		described.IsInternal = t.missing() && internalTopic(names[i])
		if described.IsInternal { // a monitor may wait for the topic without a word
			c.server.log.Warn("a client asks for an internal topic of Kafka, which MetaQ does not have: let the tool use Kafka's admin requests",
				"remote", c.RemoteAddr().String(), "client", shortText(c.clientID), "topic", names[i])
		}
		if in.IncludeTopicAuthorizedOperations {
			described.AuthorizedOperations = c.topicOperations(names[i])
		}
	}
}

// hasOnlyCheckpoint reports whether this node has not caught up since its start. It may then have a deleted topic of the same name, and
// franz-go never gives up the first ID that it gets for a name.
func (c *call) hasOnlyCheckpoint() bool {
	s := c.server
	if !s.wasCurrent.Load() && (s.opts.Current() || c.catchUp() == nil) {
		s.wasCurrent.Store(true)
	}
	return !s.wasCurrent.Load()
}

// requestedTopics returns the names that a request asks for. It adds the IDs that it cannot resolve to the response.
func (c *call) requestedTopics(in *kmsg.MetadataRequest, out *kmsg.MetadataResponse) (names []string) {
	if in.Topics == nil || in.Version == 0 && len(in.Topics) == 0 {
		return c.visibleTopics()
	}
	unresolved := map[[16]byte]bool{}
	for _, t := range in.Topics {
		if t.Topic != nil && t.TopicID == [16]byte{} {
			names = append(names, *t.Topic)
		} else if name, err := c.visibleTopicName(t.TopicID); err == nil {
			names = append(names, name)
		} else if !unresolved[t.TopicID] {
			unresolved[t.TopicID] = true
			answer := extend(&out.Topics)
			answer.TopicID, answer.ErrorCode = t.TopicID, c.fail(ofMetadata, err)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// visibleTopics returns Kafka's names of the topics that the caller may see, sorted.
func (c *call) visibleTopics() (visible []string) {
	catalog, system := c.server.catalog, c.server.opts.Manage.SystemTopics()
	for _, row := range catalog.Topics() {
		if name, ok := kafkaTopic(row.Name); ok && !system(row.Name) && catalog.Permits(c.caller, admission.Lookup, admission.Topic.Named(row.Name)) {
			visible = append(visible, name)
		}
	}
	slices.Sort(visible)
	return visible
}

// topicToDescribe creates a missing topic if the caller's first send would.
func (c *call) topicToDescribe(name string, create bool) *topic {
	t, catalog := c.admittedTopic(name, admission.Lookup), c.server.catalog
	create = create && catalog.Config().AutoCreateTopics && !internalTopic(name)
	if !t.missing() || !create || !catalog.Permits(c.caller, admission.Send, admission.Topic.Named(t.Name)) {
		return &t
	}
	route, err := c.session.Route(c.ctx, t.Name)
	if err != nil {
		t.err = err
		if t.missing() { // the response cannot say why
			c.server.log.Warn("a topic is not created on first use", "client", shortText(c.clientID), "error", err)
		}
		return &t
	}
	return &topic{Topic: route.Topic}
}

// confirmTime bounds the delay that a missing topic causes for the other topics of a request. It outlasts an election.
const confirmTime = 6 * time.Second

// confirmMissing asks the control shard's leader for the topics that this node lacks. librdkafka's consumers take any error of a topic for its absence.
func (c *call) confirmMissing(topics []*topic) {
	var names []string
	for _, t := range topics {
		if t.missing() {
			names = append(names, t.Name)
		}
	}
	if names == nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, confirmTime)
	defer cancel()
	rows, err := c.session.LatestTopics(ctx, names)
	for _, t := range topics {
		if row, exists := rows[t.Name]; t.missing() && exists {
			*t = topic{Topic: row}
		} else if t.missing() && err != nil {
			t.err = code.LeaderNotAvailable
		}
	}
}

// describeShards returns what all partitions of a shard have in common.
func (c *call) describeShards(all brokers) map[string]kmsg.MetadataResponseTopicPartition {
	shards := map[string]kmsg.MetadataResponseTopicPartition{}
	for _, shard := range c.server.gateway.Shards() {
		p := leaderless
		if leader := c.leaderOf(shard, all); leader >= 0 {
			voters, inSync := c.server.opts.Voters(shard)
			p = kmsg.MetadataResponseTopicPartition{Leader: leader, LeaderEpoch: -1, Replicas: brokerIDs(voters), ISR: brokerIDs(inSync)}
			p.OfflineReplicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { _, up := all[id]; return up })
		}
		shards[shard] = p
	}
	return shards
}

var leaderless = kmsg.MetadataResponseTopicPartition{ErrorCode: int16(code.LeaderNotAvailable), Leader: -1, LeaderEpoch: -1}

func describePartitions(t *topic, shards map[string]kmsg.MetadataResponseTopicPartition) []kmsg.MetadataResponseTopicPartition {
	list, names := make([]kmsg.MetadataResponseTopicPartition, t.table.Len()), slices.Collect(maps.Keys(shards))
	for partition, q := range t.table.All() {
		list[partition] = leaderless
		if t.has(q, names) {
			list[partition] = shards[q.Shard]
		}
		list[partition].Partition = partition
	}
	return list
}
