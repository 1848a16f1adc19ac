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

// Only the producer that sent a half message knows whether its local transaction is still running. Another producer would find nothing in
// the database, and roll back. So the broker asks the sender for as long as the sender is connected. The sender is found by the connection
// that brought the message or, once that has closed, by the client ID in the log.

// Answered records that the caller has answered a transaction check, with any result.
func (c *Caller) Answered() { c.connection().asked.Store(0) }

// Left records that a producer on the caller's connection has unregistered.
func (c *Caller) Left() { c.connection().left.Store(true) }

// silent reports whether a check has been without an answer for an interval; now and interval are in ms.
func (c *Caller) silent(now, interval int64) bool {
	asked := c.asked.Load()
	return asked != 0 && (now-asked >= interval || now < asked)
}

// maxGrace is how long a sender is waited for at the most: clients come back with their next heartbeat, within 30 s.
const maxGrace = time.Minute

// maxMissed is how many producers are waited for at a time.
const maxMissed = 1 << 16

// Senders tracks the connections of producers that send half messages, so that transaction checks reach the original sender.
type Senders struct {
	store   *store.Store
	clients *Table

	mu    sync.Mutex                 // guards the following
	conns map[netip.AddrPort]*Caller // the connections that have sent half messages
	named map[netip.AddrPort]*Caller // connections whose first heartbeat has just arrived, after their first half message
	lost  map[txn.Sender]int64       // producers whose connections broke lately, and when (ms)

	sending map[string]*SendingGroup // by name; guarded by mu

	started   int64            // ms
	inherited message.Position // what lies before was stamped by other leaders' clocks
}

// NewSenders returns an empty Senders for a store and its table of clients.
func NewSenders(st *store.Store, t *Table) *Senders {
	return &Senders{
		store: st, clients: t, started: st.Now(), conns: map[netip.AddrPort]*Caller{}, named: map[netip.AddrPort]*Caller{}, lost: map[txn.Sender]int64{},
		sending: map[string]*SendingGroup{},
	}
}

// RecordHalfMessage records that a half message has arrived from a caller, which may be nil, and returns the sender's identifier.
func (s *Senders) RecordHalfMessage(c *Caller) txn.Sender {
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

// Identify returns the client that a caller's heartbeat names. old is the caller's previous client, if that was a different client.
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

// producing reports whether a client has a producer of the application.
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

// Named identifies the sender of a connection's half messages, and the log position before which the connection has no half message.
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

// find returns the connection that sent a half message from an address, or nil if the connection has closed. missed is the time (ms) since
// which a disconnected sender has been missing: since its connection broke, or since the start.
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

// Askable is the connected producers of a group, indexed for transaction checks.
type Askable struct {
	all  []*Client
	byID map[txn.Sender][]*Client
}

// NewAskable indexes the connected producers of a group.
func NewAskable(clients []*Client) Askable {
	a := Askable{all: clients, byID: map[txn.Sender][]*Client{}}
	for _, c := range clients {
		id := txn.SenderOf(c.ID)
		a.byID[id] = append(a.byID[id], c)
	}
	return a
}

// ProducerToCheck chooses the producer to ask at time now (ms) about a half message that came from an address, and counts the check in o. It returns
// nil if the sender still has one check interval to reconnect, or if no other producer may be asked.
func (s *Senders) ProducerToCheck(o *txn.Open, born netip.AddrPort, group Askable, now int64) Peer {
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
	case len(same) > 0: // round-robin, because the sender's old connection may be dead without anybody knowing
		peer = same[int(o.Checks)%len(same)].Peer
	case len(group.all) == 0, conn == nil && o.Sender != 0 && max(now-missed, missed-now) < min(interval, maxGrace.Milliseconds()):
		return nil
	default:
		peer = group.fallbackProducer(o, born.Addr())
		o.Others++
	}
	o.Checks++
	return peer
}

func (c *Caller) is(client *Client) bool { return client.Peer == c.Peer }

// fallbackProducer picks another producer round-robin when the sender is gone. The rotation starts at the sender's host, where the sender
// may have restarted under another client ID.
func (a Askable) fallbackProducer(o *txn.Open, host netip.Addr) Peer {
	first := slices.IndexFunc(a.all, func(c *Client) bool { return c.Peer.Addr().Addr() == host })
	if first < 0 {
		first = int(int64(o.Offset) % int64(len(a.all)))
	}
	return a.all[(first+int(o.Others))%len(a.all)].Peer
}
