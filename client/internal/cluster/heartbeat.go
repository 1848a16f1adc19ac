package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// GroupsChanged makes a heartbeat due at all brokers.
func (l *Links) GroupsChanged() {
	l.state.Add(1)
	l.wake()
}

// HasGroups reports whether the client has ever had a group.
func (l *Links) HasGroups() bool { return l.state.Load() != 0 }

// Due receives a value when [Routes.SendHeartbeats] should be called before the next period.
func (l *Links) Due() <-chan struct{} { return l.due }

func (l *Links) wake() {
	select {
	case l.due <- struct{}{}:
	default:
	}
}

// Sending records that a producer uses a connection. A new connection then gets its heartbeat now, not within 30 s.
func (l *Links) Sending(k *Link) {
	if !k.used.Load() && !k.used.Swap(true) {
		l.wake()
	}
}

// Greeted reports whether the server of a connection knows the current groups.
func (l *Links) Greeted(k *Link) bool { return k.greeted.Load() == l.state.Load() }

// Forgotten records that the server may not know the client's groups, so that the next Greet sends a heartbeat.
func (k *Link) Forgotten() { k.greeted.Store(0) }

// SendHeartbeats sends a heartbeat to the connected brokers: to all if again is true, and otherwise to those that do not know the current groups.
func (r *Routes) SendHeartbeats(again bool) {
	l := r.links
	for _, b := range r.All() {
		if again && (b.Replicated() || l.HasGroups()) {
			_, _ = b.Link(l.ctx) // a new leader or a restarted broker may ask about a transaction; the next heartbeat tries again
		}
		if k := b.Conn(); k != nil {
			if again {
				k.Forgotten()
			}
			if err := l.Greet(l.ctx, k); err != nil && l.ctx.Err() == nil {
				b.FailsOver(err)
				l.o.Log.Warn("a broker does not take our heartbeat", "broker", b.Name, "error", err)
			}
		}
	}
}

// Greet sends a heartbeat unless the server already knows the client's groups. Without one, the server refuses pulls, locks and member
// queries.
func (l *Links) Greet(ctx context.Context, k *Link) error {
	if state := l.state.Load(); state == 0 || k.greeted.Load() == state {
		return nil
	}
	select { // one after the other: an older heartbeat must not come last
	case k.greeting <- struct{}{}:
		defer func() { <-k.greeting }()
	case <-ctx.Done():
		return fmt.Errorf("heartbeat to %s: %w", k.Addr, ctx.Err())
	}
	state := l.state.Load()
	if k.greeted.Load() == state {
		return nil
	}
	groups := l.o.Groups()
	_, err := l.Ask(ctx, k, protocol.ReqHeartBeat, NoHeader{}, protocol.AppendJSON(nil, groups))
	// A group that is denied must not stop the others, which MetaQ has registered.
	denied := Answered(err, protocol.RespNoPermission) && len(groups.ConsumerDataSet) > 0 && len(groups.ConsumerDataSet)+len(groups.ProducerDataSet) > 1
	if err != nil && !denied {
		return err
	}
	if before := k.denied.Swap(denied); denied && !before {
		l.o.Log.Warn("a broker denies a group of this client; the others go on", "error", err)
	}
	k.greeted.Store(state)
	return nil
}

// RepeatDenied schedules a new heartbeat, before the next request, for the brokers that have denied a group.
func (r *Routes) RepeatDenied() {
	for _, b := range r.All() {
		if k := b.Conn(); k != nil && k.denied.Load() {
			k.Forgotten()
		}
	}
}

// Unregister tells the connected brokers that the client has left a group. It waits for their responses, so that a later rejoin cannot be
// processed first.
func (r *Routes) Unregister(h *protocol.UnregisterClientRequest) {
	l := r.links
	ctx, cancel := context.WithTimeout(l.ctx, l.o.Timeout)
	defer cancel()
	var telling sync.WaitGroup
	for _, b := range r.All() {
		for _, k := range b.Conns() {
			telling.Go(func() {
				select { // a heartbeat that still names the group must not come later
				case k.greeting <- struct{}{}:
					defer func() { <-k.greeting }()
				case <-ctx.Done():
				}
				if _, err := l.Ask(ctx, k, protocol.ReqUnregisterClient, h, nil); err != nil {
					l.o.Log.Debug("a broker was not told that we leave a group; it will notice", "broker", b.Name, "error", err)
				}
			})
		}
	}
	telling.Wait()
}
