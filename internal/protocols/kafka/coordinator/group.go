package coordinator

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// State is the state of a group, under Kafka's name.
type State string

// These are the states of a group.
const (
	Empty               State = "Empty"
	PreparingRebalance  State = "PreparingRebalance"
	CompletingRebalance State = "CompletingRebalance"
	Assigning           State = "Assigning"
	Reconciling         State = "Reconciling"
	Stable              State = "Stable"
)

// announcePeriod is the longest pause between two announcements of a member that is heard from.
const announcePeriod = 15 * time.Second

// Client identifies the client behind a member.
type Client struct {
	ID       string          `json:"id"`
	Software string          `json:"software,omitempty"`
	Identity broker.Identity `json:"identity"`
}

// Protocol is a way to assign partitions that a member supports.
type Protocol struct {
	Name     string `json:"name"`
	Metadata []byte `json:"metadata"`
}

// Member contains a member's join request and its assignment.
type Member struct {
	ID               string        `json:"id"`
	InstanceID       string        `json:"instance,omitempty"` // of a static member
	Client           Client        `json:"client"`
	SessionTimeout   time.Duration `json:"session_timeout"`
	RebalanceTimeout time.Duration `json:"rebalance_timeout"`
	Protocols        []Protocol    `json:"protocols"`
	Assignment       []byte        `json:"assignment"`
	Queues           int           `json:"queues,omitempty"`   // of its topics, when it joined
	Shards           TopicShards   `json:"shards,omitempty"`   // in which the member may have positions
	Consumer         *Consumer     `json:"consumer,omitempty"` // in place of protocols and assignment, in the consumer protocol
}

// Metadata returns the metadata that the member has sent for a protocol.
func (m *Member) Metadata(protocol string) (metadata []byte, ok bool) {
	if i := slices.IndexFunc(m.Protocols, func(p Protocol) bool { return p.Name == protocol }); i >= 0 {
		return m.Protocols[i].Metadata, true
	}
	return nil, false
}

func (m *Member) size() int64 {
	n := len(m.ID) + len(m.InstanceID) + len(m.Client.ID) + len(m.Assignment) + m.Shards.size() + m.Consumer.size()
	for _, p := range m.Protocols {
		n += len(p.Name) + len(p.Metadata)
	}
	return int64(n)
}

// Stored is a member with its generation. Part of the on-disk format.
type Stored struct {
	Member
	Generation   int32  `json:"generation"`
	Size         int    `json:"size"` // the number of members; the group is restored only if all are stored
	ProtocolType string `json:"protocol_type"`
	Protocol     string `json:"protocol"`
	Leads        bool   `json:"leads,omitempty"`
}

type member struct {
	Member
	presence  Presence
	joined    time.Time // zero if it has joined an earlier coordinator
	announced time.Time
	session   timer
	joining   chan outcome[Joined] // not nil while it waits for the others
	syncing   chan outcome[[]byte] // not nil while it waits for its assignment

	// Only the consumer protocol has these.
	interest
	target     []Partition // sorted
	revocation timer

	shardsChanged func() bool        // since checkShards has last looked; nil before that
	cancelCommit  context.CancelFunc // of the latest commit; may be nil
	detached      chan struct{}      // made at the removal, and closed after the presence
}

type outcome[T any] struct {
	value T
	err   error
}

// resolve ends a wait, if there is one.
func resolve[T any](wait *chan outcome[T], value T, err error) {
	if *wait != nil {
		*wait <- outcome[T]{value, err}
		*wait = nil
	}
}

type group struct {
	c       *Coordinator
	name    string
	commits sync.RWMutex // held shared while a member's commit is stored

	mu                             sync.Mutex // guards the following
	dropped                        bool
	state                          State
	generation                     int32
	protocolType, protocol, leader string
	members, instances             map[string]*member
	offers                         map[string]*timer // the IDs that clients have got and not used yet, with their expiry
	deadline                       timer             // of the rebalance
	stored                         bool              // the backend has members of it
	emptied                        bool              // the members have empty assignments, because the group was paused
	positionsKept                  bool              // for the present pause
	consumers                      *consumerGroup    // nil unless the members use the consumer protocol
}

// timer runs a function with the group's lock, unless it was set again or stopped first.
type timer struct{ t *time.Timer }

func (t *timer) stop() {
	if t.t != nil {
		t.t.Stop()
		t.t = nil
	}
}

func (g *group) after(t *timer, d time.Duration, f func()) {
	t.stop()
	own := new(*time.Timer) // it is read only with the lock, which the caller holds
	*own = panics.AfterFunc(g.c.log, d, func() {
		g.c.spawn(func() {
			g.mu.Lock()
			defer g.unlock()
			if t.t == *own {
				f()
			}
		})
	})
	t.t = *own
}

func (g *group) find(r Ref) (*member, error) {
	if static := g.instances[r.InstanceID]; static != nil && static.ID != r.MemberID {
		return nil, code.FencedInstanceID
	}
	if m := g.members[r.MemberID]; m != nil {
		return m, nil
	}
	return nil, code.UnknownMemberID
}

// findClassic is find for a request that only the classic protocol has.
func (g *group) findClassic(r Ref) (*member, error) {
	if g.consumers != nil {
		return nil, code.UnknownMemberID
	}
	return g.find(r)
}

func (g *group) current(r Ref) (*member, error) {
	m, err := g.findClassic(r)
	switch {
	case err != nil:
		return nil, err
	case r.Generation != g.generation:
		return nil, code.IllegalGeneration
	}
	return m, g.checkShards(m)
}

func (g *group) add(said Member, p Presence) *member {
	m := &member{presence: p}
	g.set(m, said)
	g.members[m.ID] = m
	if m.InstanceID != "" {
		g.instances[m.InstanceID] = m
	}
	g.c.members.Add(1)
	return m
}

// set changes a member, and counts its memory.
func (g *group) set(m *member, to Member) {
	g.c.bytes.Add(to.size() - m.size())
	if g.consumers != nil {
		g.consumers.track(m, to.ID, to.Consumer)
	}
	m.Member, m.shardsChanged = to, nil
}

// remove ends the waits of a member with an error. Call afterRemoval then.
func (g *group) remove(m *member, why error) {
	resolve(&m.joining, Joined{}, why)
	resolve(&m.syncing, nil, why)
	m.session.stop()
	m.revocation.stop()
	if g.consumers != nil {
		g.consumers.track(m, m.ID, nil)
	}
	delete(g.members, m.ID)
	delete(g.instances, m.InstanceID)
	g.c.members.Add(-1)
	g.c.bytes.Add(-m.size())
	m.detached = make(chan struct{})
	detach := func() {
		defer close(m.detached)
		m.presence.Close()
	}
	if !g.c.spawn(detach) {
		detach()
	}
}

// awaitDetach returns when the presence of a removed member is closed, so that the client's next request finds no subscription of that
// member. m may be nil. The group must not be locked.
func (m *member) awaitDetach() {
	if m != nil {
		<-m.detached
	}
}

func (g *group) afterRemoval(reason string) {
	if g.consumers != nil {
		g.afterConsumerRemoval(reason)
		return
	}
	if len(g.members) > 0 {
		g.rebalance(reason)
		return
	}
	g.deadline.stop()
	g.state, g.protocolType = Empty, ""
	_ = g.save() // the next coordinator lets the stored members expire
}

// touch records that a member is alive. A member that waits for the group does not expire.
func (g *group) touch(m *member) {
	g.after(&m.session, m.SessionTimeout, func() {
		if m.joining != nil || m.syncing != nil {
			g.touch(m)
			return
		}
		g.remove(m, code.UnknownMemberID)
		g.afterRemoval("the session of " + m.ID + " has expired")
	})
	if time.Since(m.announced) < announcePeriod {
		return
	}
	m.announced = time.Now()
	topics := g.subscribed(m)
	g.c.spawn(func() { _ = m.presence.Announce(g.c.life, topics()) }) // a member that has lost a right is refused when it fetches or commits
}

// subscribed returns a function that lists a member's topics, and that needs no lock.
func (g *group) subscribed(m *member) func() []string {
	if m.Consumer != nil {
		topics := m.topics
		return func() []string { return topics }
	}
	kind, metadata := g.protocolType, m.Protocols[0].Metadata
	return func() []string { return g.c.backend.Subscribed(kind, metadata) }
}

func (g *group) snapshot() []Stored {
	list := make([]Stored, 0, len(g.members))
	for _, m := range g.members {
		list = append(list, Stored{m.Member, g.generation, len(g.members), g.protocolType, g.protocol, m.ID == g.leader})
	}
	slices.SortFunc(list, func(a, b Stored) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// save stores the group's members, but none of a paused group of the classic protocol. Those members join the next coordinator anew, so no
// coordinator can miss the end of the pause.
func (g *group) save() error {
	if g.consumers != nil {
		return g.saveConsumers()
	}
	var members []Stored
	if !g.emptied {
		members = g.snapshot()
	}
	if len(members) == 0 && !g.stored {
		return nil
	}
	err := g.c.backend.Save(g.c.life, g.name, members)
	g.stored = err != nil || len(members) > 0
	return err
}

// restore takes over the members that an earlier coordinator has stored. If some are missing, the others have to join again.
func (g *group) restore(stored []Stored) {
	first := stored[0]
	if first.Consumer != nil {
		g.restoreConsumers(stored)
		return
	}
	g.state, g.generation, g.protocolType, g.protocol, g.stored = Stable, first.Generation, first.ProtocolType, first.Protocol, true
	if slices.ContainsFunc(stored, func(s Stored) bool {
		return s.Size != len(stored) || s.Generation != first.Generation || len(s.Protocols) == 0
	}) {
		g.afterRemoval("")
		return
	}
	for _, s := range stored {
		g.touch(g.add(s.Member, g.c.attach(g.name, &s.Member)))
		if s.Leads {
			g.leader = s.ID
		}
	}
}

func (c *Coordinator) attach(group string, m *Member) Presence {
	var p Presence
	id := m.ID
	p = c.backend.Attach(group, id, &m.Client, func() { c.spawn(func() { c.evictFor(group, id, p) }) })
	return p
}
