package client

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/message"
)

// rebalanceBroadcastRetryQueues makes a broadcast member consume the group's retry queues on the brokers that retry failed broadcast
// messages. It stops consuming the retry queues of all other brokers.
func (m *groupMember) rebalanceBroadcastRetryQueues(ctx context.Context, routes map[*cluster.Route][]Queue) error {
	asked, problems := map[string]bool{}, []error{}
	for r := range routes {
		for _, p := range r.Read {
			if !asked[p.Name] {
				asked[p.Name], problems = true, append(problems, m.retries.Ask(ctx, p.Broker))
			}
		}
	}
	var mine []Queue
	topic := message.RetryTopic(m.group)
	if m.retries.AnyRetries() {
		r, queues, err := m.topicAssignment(ctx, topic)
		if err != nil {
			return err
		}
		mine = slices.DeleteFunc(queues, func(q Queue) bool { return !m.retries.Retries(m.c.routes.Broker(q.Broker)) })
		m.fetcher.AddOwned(len(m.unstartedQueues(mine)))
		problems = append(problems, m.startQueues(ctx, r, mine))
	}
	m.revokeQueues(topic, mine)
	return errors.Join(problems...)
}
