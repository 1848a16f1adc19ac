package clients

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// AttributeFIFOTopics is the attribute of a group that says how its gRPC consumers get topics of type FIFO. An orderly group gets all topics in order.
const AttributeFIFOTopics = "fifo.topics"

// The values of AttributeFIFOTopics. A group without the attribute gets the messages in parallel, and a warning.
const (
	Ordered  = "ordered"
	Parallel = "parallel"
)

// OrdersTopic reports whether a group follows the type of a topic, and that is FIFO.
func OrdersTopic(g *entry.Group, t *entry.Topic) bool {
	return g.Attributes[AttributeFIFOTopics] == Ordered && t.FIFO()
}

// NewGroupAttributes returns the attributes of a group that the first use by a caller creates.
func NewGroupAttributes(c *Caller) map[string]string {
	switch traits := c.Traits(); {
	case traits.FollowsFIFOTopics:
		return map[string]string{AttributeFIFOTopics: Ordered}
	case traits.Coordinated:
		return map[string]string{entry.AttributeExpires: "true"}
	}
	return nil
}

// unorderedTopics lists the FIFO topics that a gRPC member gets in parallel, unless its group asks for that. REQUIRES: the state lock.
func (t *Table) unorderedTopics(c *Client, n *Consumer) (names []string) {
	g := t.store.GroupOf([]byte(n.Group))
	if !c.Traits().FollowsFIFOTopics || g == nil || g.Orderly || g.Attributes[AttributeFIFOTopics] != "" {
		return nil
	}
	for i := range n.Subscriptions {
		if topic := t.store.Topics.Get([]byte(n.Subscriptions[i].Topic)); topic != nil && topic.FIFO() {
			names = append(names, topic.Name)
		}
	}
	return names
}

// orderConflict returns the conflict of a group whose members get FIFO topics in parallel, or none.
func orderConflict(group string, members []Member) []Conflict {
	var topics []string
	for _, m := range members {
		topics = append(topics, m.Consumer.unordered...)
	}
	if topics == nil {
		return nil
	}
	slices.Sort(topics)
	return []Conflict{{group, ConflictOrder, fmt.Sprintf("gRPC members get topics of type FIFO in parallel, not in order (%s): run `metaq group update %s --attribute %s=%s`, "+
		"or with =%s to accept that", joinFirst(slices.Compact(topics), ", "), group, AttributeFIFOTopics, Ordered, Parallel)}}
}
