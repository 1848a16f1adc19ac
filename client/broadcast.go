package client

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/message"
)

// shareRetries takes the retry queues of those brokers of the routes that have retries for each member, and gives the others away.
func (m *member) shareRetries(ctx context.Context, routes map[*cluster.Route][]Queue) error {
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
		r, queues, err := m.shareTopic(ctx, topic)
		if err != nil {
			return err
		}
		mine = slices.DeleteFunc(queues, func(q Queue) bool { return !m.retries.Retries(m.c.routes.Broker(q.Broker)) })
		m.fetcher.AddOwned(len(m.unknown(mine)))
		problems = append(problems, m.take(ctx, r, mine))
	}
	m.giveAway(topic, mine)
	return errors.Join(problems...)
}
