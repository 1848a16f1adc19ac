package kafka

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// describeLogDirs shows the node's data folder with the partitions of which the node has a replica. Like Kafka, it leaves out the others.
func (c *call) describeLogDirs(in *kmsg.DescribeLogDirsRequest, out *kmsg.DescribeLogDirsResponse) {
	if err := c.server.catalog.Admit(c.caller, admission.View, admission.Cluster.Any()); err != nil {
		out.ErrorCode = c.fail(ofCluster, err)
		return
	}
	wanted := map[string]map[int32]bool{} // nil: all partitions
	for _, t := range in.Topics {
		if wanted[t.Topic] == nil {
			wanted[t.Topic] = map[int32]bool{}
		}
		for _, p := range t.Partitions {
			wanted[t.Topic][p] = true
		}
	}
	if in.Topics == nil {
		for _, name := range c.visibleTopics() {
			wanted[name] = nil
		}
	}
	dir := extend(&out.Dirs)
	dir.Dir = c.server.opts.Folder
	names, topics := c.viewableTopics(slices.Sorted(maps.Keys(wanted)))
	sizes := c.measureReplicas(topics, dir)
	shards := slices.Collect(maps.Keys(sizes))
	for i, t := range topics {
		if err := c.reserve(int(t.table.Len())); err != nil { // a list that lacks a topic would look complete
			dir.Topics, dir.ErrorCode = nil, c.fail(ofCluster, err)
			return
		}
		answer := kmsg.DescribeLogDirsResponseDirTopic{Topic: names[i]}
		for partition, q := range t.table.All() {
			if only := wanted[names[i]]; t.has(q, shards) && (only == nil || only[partition]) {
				part := extend(&answer.Partitions)
				part.Partition, part.Size = partition, sizes[q.Shard][i][q.ID]
			}
		}
		if len(answer.Partitions) > 0 {
			dir.Topics = append(dir.Topics, answer)
		}
	}
}

// viewableTopics returns those of the topics that exist and whose figures the caller may see, with their partitions.
func (c *call) viewableTopics(requested []string) (names []string, topics []*topic) {
	for _, kafka := range requested {
		name, err := c.topicName(kafka)
		row, exists := c.server.catalog.Topic(name)
		if err == nil && exists && c.server.catalog.Permits(c.caller, admission.View, admission.Topic.Named(name)) {
			names, topics = append(names, kafka), append(topics, &topic{Topic: row})
		}
	}
	c.addTables(topics...)
	return names, topics
}

// measureReplicas returns the bytes in this node's replicas by shard, index of the topic and queue. It also sets the size of the disk.
func (c *call) measureReplicas(topics []*topic, dir *kmsg.DescribeLogDirsResponseDir) map[string][]map[int32]int64 {
	stored := make([]string, len(topics))
	for i, t := range topics {
		stored[i] = t.Name
	}
	sizes := map[string][]map[int32]int64{}
	measure := func(shard string) {
		replica, release := c.server.opts.Borrow(shard)
		defer release()
		if replica == nil {
			return
		}
		sizes[shard] = replica.Sampler.QueueBytes(stored...)
		if total, free := replica.Shard().DiskSize(); total > 0 && shard == c.control() {
			dir.TotalBytes, dir.UsableBytes = total, free
		}
	}
	for _, shard := range c.server.gateway.Shards() {
		measure(shard)
	}
	return sizes
}
