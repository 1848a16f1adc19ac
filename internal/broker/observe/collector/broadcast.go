package collector

import (
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// appendMemberLags appends the lag of each connected broadcast member of a group, in each of its topics.
func (c *census) appendMemberLags(list []sample.MemberLag, g *sample.Group) []sample.MemberLag {
	if g.Members == 0 {
		return list
	}
	members, _ := c.Clients.Broadcasters(g.Name)
	for _, m := range members {
		c.Store.Shard.RLock()
		for _, topic := range m.BroadcastTopics() {
			config, t := c.Store.TopicOf([]byte(topic)), c.Store.Queues.Topic([]byte(topic))
			if config == nil || t == nil || c.Store.ReadQueues(&config.Topic) == 0 {
				continue
			}
			lag, b := sample.MemberLag{Group: g.Name, Topic: topic, Member: m.Client.ID}, c.Pulling.Broadcaster(g.Name, topic, m.Client.ID, m.Client)
			for _, q := range t.Queues[:min(len(t.Queues), int(config.ReadQueues))] {
				if at := b.In(q).Consumed; at != offset.None {
					lag.Lag += q.Count(max(at, q.Min()))
				}
			}
			list = append(list, lag)
		}
		c.Store.Shard.RUnlock()
	}
	return list
}
