package clients

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/view/group"
)

// Table tracks the connected clients of a shard, with their groups and subscriptions.
type Table struct {
	Locks *Locks
	// Staying, if set, is called before subgroups are retired, and names those that have to stay.
	Staying func(context.Context) map[string]bool

	store   *store.Store
	filters filter.Parser
	start   atomic.Pointer[start]

	mu            sync.RWMutex // guards the following, and the fields of Client that belong to the table
	groups        map[string]map[*Client]struct{}
	producers     map[string]map[*Client]struct{}
	producersByID map[string]map[*Client]struct{} // those with a producer, by client id
	all           map[*Client]struct{}
	byID          map[string]map[*Client]struct{} // all, by client ID; only in a cluster
	departed      map[departure]time.Time         // recent unregistrations; only in a cluster
	heard         map[memberKey]lastHeard         // of gRPC members
	rosters       map[string]*roster              // the members of each group again, indexed
	splits        map[string]*Split               // of groups whose members differ
	retired       map[string]struct{}             // subgroups whose offsets are still to be deleted

	kafkaCommitted map[string]struct{} // groups for which a Kafka consumer has committed since another member last joined

	changes changes

	reporting sync.Mutex            // guards the following; taken before mu
	conflicts map[string][]Conflict // by group, as they were last reported
}

// start is when this node began to serve, and the groups that had offsets then.
type start struct {
	at     time.Time
	groups map[string]bool
}

// Open creates the client table of a store, and restores the subgroups from the stored offsets.
func Open(st *store.Store, l *Locks) *Table {
	t := newTable()
	t.store, t.Locks = st, l
	t.resumeGroups()
	return t
}

func newTable() *Table {
	return &Table{
		groups: map[string]map[*Client]struct{}{}, producers: map[string]map[*Client]struct{}{}, producersByID: map[string]map[*Client]struct{}{},
		all: map[*Client]struct{}{}, byID: map[string]map[*Client]struct{}{}, departed: map[departure]time.Time{},
		changes: changes{groups: map[string]bool{}},
		rosters: map[string]*roster{},
		splits:  map[string]*Split{}, retired: map[string]struct{}{}, conflicts: map[string][]Conflict{}, heard: map[memberKey]lastHeard{},
	}
}

// Subscription returns the filter for a pull without an expression: the subscription of the pulling client. A subscription is unreliable if
// it is older than the pull's version, or if it belongs to another member while members differ. In that case a pull by tag is not filtered,
// because the client filters tags itself. Clients do not evaluate other expressions, so the subscription is then reported as stale.
func (t *Table) Subscription(client *Client, g *group.Group, topic []byte, version int64, byTag bool) (f filter.Filter, stale bool, err error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	members := t.groups[g.Name]
	if len(members) == 0 {
		return f, false, refusal.New(refusal.NotSubscribed, "the consumer's group info not exist, group: %s: no heartbeat of it has come yet", g.Name)
	}
	c := membership(client, g.Name, topic, members)
	if c == nil {
		return f, false, refusal.New(refusal.NotSubscribed, "the consumer's subscription not exist, group: %s, topic: %s", g.Name, topic)
	}
	if c.Model == Broadcasting && !g.BroadcastEnable {
		return f, false, refusal.New(refusal.NoPermission, "the consumer group[%s] can not consume by broadcast way", g.Name)
	}
	s := c.Of(topic)
	switch {
	case s.Version < version, s.Version != version && t.splits[g.Name] != nil && (client == nil || client.consumers[g.Name] == nil):
		return f, !s.ByClass && !(filter.IsTag(s.Type) && byTag), nil
	case s.refused != nil:
		return f, false, s.refused
	}
	return s.Filter, false, nil
}

// membership finds the membership that counts for a pull: the client's own, or any one
// that subscribes the topic.
func membership(client *Client, group string, topic []byte, members map[*Client]struct{}) *Consumer {
	if client != nil {
		if c := client.consumers[group]; c != nil {
			if c.Of(topic) == nil {
				return nil
			}
			return c
		}
	}
	for m := range members {
		if c := m.consumers[group]; c.Of(topic) != nil {
			return c
		}
	}
	return nil
}

func put[K comparable](m *map[K]struct{}, k K) {
	if *m == nil {
		*m = map[K]struct{}{}
	}
	(*m)[k] = struct{}{}
}

func link(m map[string]map[*Client]struct{}, k string, c *Client) {
	if m[k] == nil {
		m[k] = map[*Client]struct{}{}
	}
	m[k][c] = struct{}{}
}

func unlink(m map[string]map[*Client]struct{}, k string, c *Client) {
	delete(m[k], c)
	if len(m[k]) == 0 {
		delete(m, k)
	}
}

// leave takes a client out of groups, of all when none are named, and returns the consumer groups it was in.
func (t *Table) leave(c *Client, producer, consumer string, everything bool) (changed []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leaveLocked(c, producer, consumer, everything)
}

// leaveLocked is leave for a caller that holds the lock. REQUIRES: mu.
func (t *Table) leaveLocked(c *Client, producer, consumer string, everything bool) (changed []string) {
	for p := range c.producers {
		if everything || p == producer {
			delete(c.producers, p)
			unlink(t.producers, p, c)
		}
	}
	if len(c.producers) == 0 {
		unlink(t.producersByID, c.ID, c)
	}
	for g := range c.consumers {
		if everything || g == consumer {
			t.removeMember(c, g)
			t.regroup(g)
			changed = append(changed, g)
		}
	}
	if everything {
		delete(t.all, c)
		unlink(t.byID, c.ID, c)
		c.Gone.Store(true)
	}
	return changed
}

// expired lists clients that have been silent for too long.
func (t *Table) expired(before time.Time) (out []*Client) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.all {
		if c.seen.Before(before) {
			out = append(out, c)
		}
	}
	return out
}

// ExpireClients takes out clients whose last heartbeat came before a time. Run does
// that by itself, with ClientExpiry.
func (t *Table) ExpireClients(before time.Time) {
	for _, c := range t.expired(before) {
		t.Gone(c)
	}
	t.expireDepartures(before)
}

// Consumer returns a client's declared membership in a group, or nil if the client has declared none.
func (t *Table) Consumer(c *Client, group string) *Consumer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return c.consumers[group]
}

// Unregister removes a client from the named groups (UNREGISTER_CLIENT), and releases its queue locks. c is the connection's client if a
// heartbeat has identified it as this client, and otherwise nil.
func (t *Table) Unregister(c *Client, id, producer, consumer string) {
	t.recordDeparture(consumer, id)
	if c != nil {
		for _, g := range t.leave(c, producer, consumer, false) {
			t.changed(g)
		}
	}
	if t.store.Replicated() {
		for _, g := range t.leaveEverywhere(c, id, producer, consumer) {
			t.changed(g)
		}
	}
	if t.Locks.release(consumer, id) {
		t.Locks.storeOwnersSoon()
	}
}

// Gone removes a client whose connection has ended from all groups. The client's queue locks stay until their leases expire, because the
// client may still be processing messages and reconnect.
func (t *Table) Gone(c *Client) {
	for _, g := range t.leave(c, "", "", true) {
		t.changed(g)
	}
}

// startGrace is how long after a start a connection without a heartbeat may be that of a member: they send one every 30 s.
const startGrace = 30 * time.Second

// Returning reports whether members of a group from before the start may have reconnected without having sent a heartbeat yet.
func (t *Table) Returning(group string) bool {
	s := t.start.Load()
	return s.groups[group] && time.Since(s.at) < startGrace
}
