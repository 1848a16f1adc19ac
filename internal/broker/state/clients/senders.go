package clients

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Only the producer that sent a half message knows whether its local transaction is still running: another one finds nothing
// in the database, and rolls back. So the sender is asked as long as it is there. It is found by the connection that brought the
// message, and when that has ended, by its client id, which is in the log.

// Answered says that the answer to a check has come, whatever it is.
func (c *Caller) Answered() { c.connection().asked.Store(0) }

// Left says that a producer has unregistered.
func (c *Caller) Left() { c.connection().left.Store(true) }

// silent says whether a check has been without an answer for an interval; now and interval are in ms.
func (c *Caller) silent(now, interval int64) bool {
	asked := c.asked.Load()
	return asked != 0 && (now-asked >= interval || now < asked)
}

// maxGrace is how long a sender is waited for at the most: clients come back with their next heartbeat, within 30 s.
const maxGrace = time.Minute

// maxMissed is how many producers are waited for at a time.
const maxMissed = 1 << 16

// Senders is what is known of those who send half messages.
type Senders struct {
	store   *store.Store
	clients *Table

	mu    sync.Mutex                 // guards the following
	conns map[netip.AddrPort]*Caller // that have brought half messages
	named map[netip.AddrPort]*Caller // that brought some before their first heartbeat, which has come now
	lost  map[txn.Sender]int64       // producers whose connections broke lately, and when (ms)

	sending map[string]*SendingGroup // by name; guarded by mu

	started   int64            // ms
	inherited message.Position // what lies before was stamped by other leaders' clocks
}

// NewSenders makes the list of a store.
func NewSenders(st *store.Store, t *Table) *Senders {
	return &Senders{
		store: st, clients: t, started: st.Now(), conns: map[netip.AddrPort]*Caller{}, named: map[netip.AddrPort]*Caller{}, lost: map[txn.Sender]int64{},
		sending: map[string]*SendingGroup{},
	}
}

// BringsHalf notes that a half message comes over a connection, which may be nil, and says who sends it.
func (s *Senders) BringsHalf(c *Caller) txn.Sender {
	if c == nil || c.Peer == nil {
		return 0
	}
	if c = c.connection(); !c.listed.Load() {
		s.mu.Lock()
		if !c.listed.Swap(true) {
			c.from, s.conns[c.Addr] = s.store.Shard.Applied(), c
		}
		s.mu.Unlock()
	}
	return txn.Sender(c.sender.Load())
}

// Identify gives the client that a heartbeat of a caller names. old is the one that the caller was until now, if that is another.
func (s *Senders) Identify(c *Caller, h *Heartbeat) (client, old *Client) {
	id, c := &c.Identity, c.connection()
	if old = c.Client(); old != nil && old.ID == h.ClientID {
		old.identity.Store(id)
		return old, nil
	}
	client = &Client{ID: h.ClientID, Language: h.Language, Version: h.Version, Release: h.Release, Peer: c.Peer, relay: c.Relay}
	client.identity.Store(id)
	c.client.Store(client)
	if c.sender.Swap(int64(txn.SenderOf(client.ID))) == 0 && c.listed.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.named[c.Addr] = c
	}
	return client, old
}

// Disconnected says that a connection has ended. It comes before [Table.Gone].
func (s *Senders) Disconnected(c *Caller) {
	client := c.Client()
	producing := client != nil && s.clients.producing(client)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeSendingGroups(c)
	if addr := c.Addr; c.listed.Swap(true) && s.conns[addr] == c {
		delete(s.conns, addr)
	}
	if producing && len(s.lost) < maxMissed {
		s.lost[txn.SenderOf(client.ID)] = s.store.Now()
	}
}

// InnerProducer is the group of the producer that official clients have for their own use.
const InnerProducer = "CLIENT_INNER_PRODUCER"

// producing says whether a client has a producer of the application.
func (t *Table) producing(c *Client) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for group := range c.producers {
		if group != InnerProducer {
			return true
		}
	}
	return false
}

// Named says who has sent the half messages of a connection, none of which lies before a position.
type Named struct {
	Sender txn.Sender
	From   message.Position
}

// Tidy forgets the producers that nobody waits for any more, and hands over the connections that have told their client ids late.
func (s *Senders) Tidy(now int64) (named map[netip.AddrPort]Named) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.lost, func(_ txn.Sender, at int64) bool { return max(now-at, at-now) > maxGrace.Milliseconds() })
	named = map[netip.AddrPort]Named{}
	for addr, c := range s.named {
		named[addr] = Named{txn.Sender(c.sender.Load()), c.from}
	}
	clear(s.named)
	return named
}

// find is the connection that brought a half message from an address, nil when it has ended; and since when (ms) its sender is
// missed if it is not connected: since its connection broke, or since the start.
func (s *Senders) find(o *txn.Open, born netip.AddrPort) (c *Caller, missed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.conns[born]; c != nil && c.from > o.Position { // the port is somebody else's by now
		c = nil
	}
	missed, lost := s.lost[o.Sender]
	if !lost && (o.Stored <= s.started || o.Position < s.inherited) {
		missed = s.started
	}
	return c, missed
}

// Askable is the connected producers of a group.
type Askable struct {
	all  []*Client
	byID map[txn.Sender][]*Client
}

// NewAskable indexes them.
func NewAskable(clients []*Client) Askable {
	a := Askable{all: clients, byID: map[txn.Sender][]*Client{}}
	for _, c := range clients {
		id := txn.SenderOf(c.ID)
		a.byID[id] = append(a.byID[id], c)
	}
	return a
}

// Whom says who is asked now (ms) about a half message that came from an address, and counts the check in o. Nil: nobody is,
// because its sender has one check interval to come back, or nobody else may be asked.
func (s *Senders) Whom(o *txn.Open, born netip.AddrPort, group Askable, now int64) Peer {
	interval := s.store.Config().TransactionInterval.Milliseconds()
	conn, missed := s.find(o, born)
	if conn != nil && o.Sender == 0 {
		o.Sender = txn.Sender(conn.sender.Load())
	}
	same := group.byID[o.Sender]
	var peer Peer
	switch {
	case conn != nil && !conn.silent(now, interval) && (!conn.left.Load() || slices.ContainsFunc(same, conn.is)):
		conn.asked.CompareAndSwap(0, now)
		peer = conn.Peer
	case len(same) > 0: // in turns: its old connection may be dead without anybody knowing
		peer = same[int(o.Checks)%len(same)].Peer
	case len(group.all) == 0, conn == nil && o.Sender != 0 && max(now-missed, missed-now) < min(interval, maxGrace.Milliseconds()):
		return nil
	default:
		peer = group.other(o, born.Addr())
		o.Others++
	}
	o.Checks++
	return peer
}

func (c *Caller) is(client *Client) bool { return client.Peer == c.Peer }

// other is the producer whose turn it is when the sender is gone. The turns begin at the sender's host, where it may live on
// under a name that is not known as its.
func (a Askable) other(o *txn.Open, host netip.Addr) Peer {
	first := slices.IndexFunc(a.all, func(c *Client) bool { return c.Peer.Addr().Addr() == host })
	if first < 0 {
		first = int(int64(o.Offset) % int64(len(a.all)))
	}
	return a.all[(first+int(o.Others))%len(a.all)].Peer
}
