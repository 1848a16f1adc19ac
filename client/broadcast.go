package client

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/message"
)

// propertyMember names the broadcast member that a retry is for.
const propertyMember = "BROADCAST_MEMBER"

// askRetries asks a broker whether the group has retries for each broadcast member, and remembers the answer.
func (m *member) askRetries(ctx context.Context, b *cluster.Broker) (bool, error) {
	value, err := b.GroupAttribute(ctx, m.group, "broadcast.retry")
	if errors.Is(err, ErrDenied) { // the last answer still counts
		retries, _ := m.retrying.LoadOrStore(b, false)
		return retries == true, nil
	}
	if err != nil && !errors.Is(err, ErrNoGroup) && !errors.Is(err, errors.ErrUnsupported) {
		return false, err
	}
	m.retrying.Store(b, value == "member")
	return value == "member", nil
}

// shareRetries takes the retry queues of those brokers of the routes that have retries for each member, and gives the others away.
func (m *member) shareRetries(ctx context.Context, routes map[*cluster.Route][]Queue) error {
	asked, problems := map[string]bool{}, []error{}
	for r := range routes {
		for _, p := range r.Read {
			if !asked[p.Name] {
				_, err := m.askRetries(ctx, p.Broker)
				asked[p.Name], problems = true, append(problems, err)
			}
		}
	}
	var mine []Queue
	topic, wanted := message.RetryTopic(m.group), false
	for _, retries := range m.retrying.Range {
		wanted = wanted || retries == true
	}
	if wanted {
		r, queues, err := m.shareTopic(ctx, topic)
		if err != nil {
			return err
		}
		mine = slices.DeleteFunc(queues, func(q Queue) bool { retries, _ := m.retrying.Load(m.c.routes.Broker(q.Broker)); return retries != true })
		m.owned.Add(int64(len(m.unknown(mine))))
		problems = append(problems, m.take(ctx, r, mine))
	}
	m.giveAway(topic, mine)
	return errors.Join(problems...)
}

// retry has a failed message consumed again, unless it is a broadcast message of a group without retries. An error says that the queue is lost.
func (l *lane) retry(d *Delivery, level int32) error {
	if !l.m.o.broadcast {
		return l.sendBack(d, level)
	}
	retries, known := l.m.retrying.Load(l.b)
	for !known {
		var err error
		retries, err = l.m.askRetries(l.ctx, l.b)
		if known = err == nil; !known && !period.Sleep(l.ctx, backoff.Max) {
			return err
		}
	}
	if retries != true {
		return nil
	}
	return l.sendBack(d, level)
}
