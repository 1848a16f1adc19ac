package broker

// OffsetTopics lists the topics in which a group has offsets in this replica.
func (b *Broker) OffsetTopics(group string) []string { return b.store.TopicsOf(group) }

// Consumers lists, by topic, the groups and broadcast members that have offsets in this replica.
func (b *Broker) Consumers(topics []string) map[string][]string { return b.store.Consumers(topics) }
