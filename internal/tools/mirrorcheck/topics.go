package mirrorcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestSize is how many topics or groups one request names.
const requestSize = 200

// A topic is a topic on one side.
type topic struct {
	cluster    *Cluster
	name       string
	id         [16]byte
	partitions []partition
	settings   settings
}

// A partition has the offsets at the time of [Cluster.readOffsets].
type partition struct {
	topic  *topic
	number int32
	leader int32
	// The records from start to before end can be read. Those from end to before written wait for an open transaction.
	start, end, written int64
}

// topics lists the topics that the user may see, without Kafka's internal ones.
func (c *Cluster) topics(ctx context.Context) (all map[string]*topic, _ error) {
	err := ask(ctx, c, "list the topics", kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) error {
		all = map[string]*topic{}
		for _, listed := range r.Topics {
			if listed.Topic == nil || listed.IsInternal {
				continue
			}
			if err := errorOf(*listed.Topic, listed.ErrorCode); err != nil {
				return err
			}
			t := &topic{cluster: c, name: *listed.Topic, id: listed.TopicID, partitions: make([]partition, len(listed.Partitions))}
			for i := range t.partitions {
				t.partitions[i] = partition{topic: t, number: int32(i), leader: -1}
			}
			for _, p := range listed.Partitions {
				if own := t.partition(p.Partition); own != nil {
					own.leader = p.Leader
				}
			}
			all[t.name] = t
		}
		return nil
	})
	return all, err
}

// partition returns nil if there is none with that number, or no topic.
func (t *topic) partition(number int32) *partition {
	if t == nil || number < 0 || int(number) >= len(t.partitions) {
		return nil
	}
	return &t.partitions[number]
}

func (p *partition) String() string { return fmt.Sprintf("partition %d of %s", p.number, p.topic.name) }

func byName(topics []*topic) map[string]*topic {
	named := map[string]*topic{}
	for _, t := range topics {
		named[t.name] = t
	}
	return named
}

// readSettings fills in the settings of topics.
func (c *Cluster) readSettings(ctx context.Context, topics []*topic) error {
	for chunk := range slices.Chunk(topics, requestSize) {
		request, named := kmsg.NewPtrDescribeConfigsRequest(), byName(chunk)
		for _, t := range chunk {
			resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name}
			request.Resources = append(request.Resources, resource)
		}
		err := ask(ctx, c, "read the settings of topics", request, func(r *kmsg.DescribeConfigsResponse) error {
			for _, resource := range r.Resources {
				if err := errorOf(resource.ResourceName, resource.ErrorCode); err != nil {
					return err
				}
				if t := named[resource.ResourceName]; t != nil {
					t.settings = settings{}
					for _, s := range resource.Configs {
						t.settings.add(s.Name, s.Value, s.Source, s.ReadOnly)
					}
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// The arguments of ListOffsets.
const (
	latest, earliest               = -1, -2
	readUncommitted, readCommitted = 0, 1
)

// readOffsets fills in the offsets of all partitions of topics. In this order of requests, an end below the written offset is no race.
func (c *Cluster) readOffsets(ctx context.Context, topics []*topic) error {
	for chunk := range slices.Chunk(topics, requestSize) {
		err := c.listOffsets(ctx, chunk, earliest, readUncommitted, func(p *partition, offset int64) { p.start = offset })
		if err == nil {
			err = c.listOffsets(ctx, chunk, latest, readUncommitted, func(p *partition, offset int64) { p.written = offset })
		}
		if err == nil {
			err = c.listOffsets(ctx, chunk, latest, readCommitted, func(p *partition, offset int64) { p.end = offset })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) listOffsets(ctx context.Context, topics []*topic, time int64, isolation int8, found func(*partition, int64)) error {
	request, named, asked := kmsg.NewPtrListOffsetsRequest(), byName(topics), 0
	request.IsolationLevel = isolation
	for _, t := range topics {
		wanted := kmsg.ListOffsetsRequestTopic{Topic: t.name}
		for number := range int32(len(t.partitions)) {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, time
			wanted.Partitions = append(wanted.Partitions, p)
		}
		request.Topics, asked = append(request.Topics, wanted), asked+len(t.partitions)
	}
	return ask(ctx, c, "list the offsets", request, func(r *kmsg.ListOffsetsResponse) error {
		answered := 0
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				own := named[t.Topic].partition(p.Partition)
				if own == nil {
					continue
				}
				if err := errorOf(own.String(), p.ErrorCode); err != nil {
					return err
				}
				found(own, p.Offset)
				answered++
			}
		}
		if answered < asked {
			return fmt.Errorf("the answer has %d of %d partitions", answered, asked)
		}
		return nil
	})
}
