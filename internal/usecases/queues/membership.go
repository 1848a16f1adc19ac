package queues

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/leader"
)

// joinPause lets one heartbeat cover the consumers that a client begins together, and spares short-lived ones any.
const joinPause = 200 * time.Millisecond

// membership makes a client a member of the groups of the queues that it consumes. Receives do not need that: it is for the alarms,
// metrics and pages that ask whether a group has consumers. So it runs in the background, and a failure waits for the next heartbeat.
type membership struct {
	running panics.Tasks

	mu        sync.Mutex     // guards the following
	consumers map[string]int // by group; nil before the first one
	changed   chan struct{}
	stop      context.CancelFunc
}

// countConsumer records that a consumer of a group has begun (1) or ended (-1).
func (c *Client) countConsumer(group string, delta int) {
	m := &c.membership
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.consumers == nil {
		ctx, stop := context.WithCancel(context.Background())
		m.consumers, m.changed, m.stop = map[string]int{}, make(chan struct{}, 1), stop
		m.running.Go(c.s.opts.Log, func() { c.stayMember(ctx) })
	}
	m.consumers[group] += delta
	if m.consumers[group] == 0 {
		delete(m.consumers, group)
	}
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

func (m *membership) groups() map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.consumers)
}

// end stops the heartbeats. The memberships end with the client's session.
func (m *membership) end() {
	if m.stop != nil {
		m.stop()
		m.running.Wait()
	}
}

func (c *Client) stayMember(ctx context.Context) {
	var joined []string
	for {
		select {
		case <-c.membership.changed:
		case <-time.After(c.s.control.Config().ClientExpiry / 4):
		case <-ctx.Done():
		}
		if !period.Sleep(ctx, joinPause) {
			return
		}
		joined = c.updateMemberships(ctx, joined)
	}
}

// updateMemberships leaves and joins groups, and returns those of which the client may now be a member.
func (c *Client) updateMemberships(ctx context.Context, joined []string) []string {
	ctx, cancel := context.WithTimeout(ctx, leader.CallTime)
	defer cancel()
	groups := c.membership.groups()
	h := &clients.Heartbeat{ClientID: c.caller.Addr.Addr().String() + "@" + c.connection[:12], Language: "OTHER", Release: "unknown"}
	joined = slices.DeleteFunc(joined, func(group string) bool { return groups[group] > 0 || c.session().Leave(ctx, h.ClientID, group) == nil })
	for _, group := range slices.Sorted(maps.Keys(groups)) { // without subscriptions, which would split a group that has other members
		h.Consumers = append(h.Consumers, &clients.Consumer{Group: group, Type: clients.ConsumePop, Model: clients.Clustering})
		joined = append(joined, group)
	}
	if len(h.Consumers) > 0 {
		_ = c.session().Heartbeat(ctx, h)
	}
	return joined
}
