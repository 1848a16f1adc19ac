package manage

import "github.com/metaqio/metaq/internal/broker/state/partitions"

// TopicPartition is a partition as Kafka's clients number it, in a topic by its stored name.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// Assignment says which member of a Kafka group has each partition. During a rebalance it names none.
type Assignment struct {
	Rebalancing bool
	Members     map[TopicPartition]string
}

func (m *Service) assignment(group string) Assignment {
	if m.opts.Assignment == nil {
		return Assignment{}
	}
	return m.opts.Assignment(group)
}

// addPartitions gives queues their partition numbers, and the Kafka members that have them.
func (m *Service) addPartitions(queues []Progress, a Assignment) {
	tables := map[string]partitions.Table{}
	for i := range queues {
		q := &queues[i]
		table, known := tables[q.Topic]
		if !known {
			topic, _ := m.catalog.CatalogTopic(q.Topic)
			table = partitions.Of(m.catalog.Records, &topic)
			tables[q.Topic] = table
		}
		n, numbered := table.Partition(partitions.Queue{Shard: q.Shard, ID: q.Queue})
		if !numbered {
			continue
		}
		q.Partition = &n
		if member := a.Members[TopicPartition{q.Topic, n}]; member != "" {
			q.Client = member
		}
	}
}
