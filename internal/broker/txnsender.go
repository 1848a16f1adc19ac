package broker

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/queue"
	"github.com/metaqio/metaq/internal/view/txn"
	"github.com/metaqio/metaq/message"
)

// Only the producer that sent a half message knows whether its local transaction is still running: another one finds nothing
// in the database, and rolls back. So the sender is asked as long as it is there. It is found by the connection that brought the
// message, and when that has ended, by its client id, which is in the log.

// Conn is a connection as far as it brings half messages. A door has one for each of its connections.
type Conn struct {
	Peer Peer

	sender atomic.Int64 // txn.Sender; 0 before the first heartbeat, which may come after the first send, or never (VIP port)
	listed atomic.Bool  // it has brought a half message, or has ended
	left   atomic.Bool  // a producer has unregistered: from then on only heartbeats say who is there
	asked  atomic.Int64 // ms, when it got the first check since its last answer; 0: it got none

	from message.Position // none of its half messages lies before; set when it is listed
}

// Answered says that the answer to a check has come, whatever it is.
func (c *Conn) Answered() { c.asked.Store(0) }

// Left says that a producer has unregistered.
func (c *Conn) Left() { c.left.Store(true) }

// silent says whether a check has been without an answer for an interval; now and interval are in ms.
func (c *Conn) silent(now, interval int64) bool {
	asked := c.asked.Load()
	return asked != 0 && (now-asked >= interval || now < asked)
}

// maxGrace is how long a sender is waited for at the most: clients come back with their next heartbeat, within 30 s.
const maxGrace = time.Minute

// maxMissed is how many producers are waited for at a time.
const maxMissed = 1 << 16

// senders is what is known of those who send half messages.
type senders struct {
	started int64 // ms

	mu    sync.Mutex               // guards the following
	conns map[netip.AddrPort]*Conn // that have brought half messages
	named map[netip.AddrPort]*Conn // that brought some before their first heartbeat, which has come now
	lost  map[txn.Sender]int64     // producers whose connections broke lately, and when (ms)
}

func newSenders(now int64) *senders {
	return &senders{started: now, conns: map[netip.AddrPort]*Conn{}, named: map[netip.AddrPort]*Conn{}, lost: map[txn.Sender]int64{}}
}

// bringsHalf notes that a half message comes over a connection, which may be nil, and says who sends it.
func (b *Broker) bringsHalf(c *Conn) txn.Sender {
	if c == nil {
		return 0
	}
	if s := b.senders; !c.listed.Load() {
		s.mu.Lock()
		if !c.listed.Swap(true) {
			c.from, s.conns[c.Peer.Addr()] = b.shard.Applied(), c
		}
		s.mu.Unlock()
	}
	return txn.Sender(c.sender.Load())
}

// Identify says which client id a heartbeat over a connection has told.
func (p *Pass) Identify(c *Conn, id string) {
	if s := p.b.senders; c.sender.Swap(int64(txn.SenderOf(id))) == 0 && c.listed.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.named[c.Peer.Addr()] = c
	}
}

// Disconnected says that a connection has ended. client is that of its last heartbeat, or nil. It comes before [Broker.Gone].
func (b *Broker) Disconnected(c *Conn, client *Client) {
	producing := client != nil && b.clients.producing(client)
	s := b.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	if addr := c.Peer.Addr(); c.listed.Swap(true) && s.conns[addr] == c {
		delete(s.conns, addr)
	}
	if producing && len(s.lost) < maxMissed {
		s.lost[txn.SenderOf(client.ID)] = b.now()
	}
}

// innerProducer is the group of the producer that official clients have for their own use.
const innerProducer = "CLIENT_INNER_PRODUCER"

// producing says whether a client has a producer of the application.
func (t *clients) producing(c *Client) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for group := range c.producers {
		if group != innerProducer {
			return true
		}
	}
	return false
}

// tidy forgets the producers that nobody waits for any more, and hands over the connections that have told their client ids late.
func (s *senders) tidy(now int64) (named map[netip.AddrPort]*Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.lost, func(_ txn.Sender, at int64) bool { return max(now-at, at-now) > maxGrace.Milliseconds() })
	if len(s.named) > 0 {
		named, s.named = s.named, map[netip.AddrPort]*Conn{}
	}
	return named
}

// find is the connection that brought a half message from an address, nil when it has ended; and since when (ms) its sender is
// missed if it is not connected: since its connection broke, or since the start.
func (s *senders) find(o *txn.Open, born netip.AddrPort) (c *Conn, missed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.conns[born]; c != nil && c.from > o.Position { // the port is somebody else's by now
		c = nil
	}
	missed, lost := s.lost[o.Sender]
	if !lost && o.Stored <= s.started {
		missed = s.started
	}
	return c, missed
}

// nameSenders writes into the log who sent the open half messages that came before the first heartbeats of their connections.
func (b *Broker) nameSenders(ctx context.Context) error {
	named, end := b.senders.tidy(b.now()), b.shard.Applied()
	behind := end
	for _, c := range named {
		behind = min(behind, c.from-1)
	}
	for behind < end {
		b.shard.RLock()
		list := b.txns.After(nil, behind, "", checkBatch)
		b.shard.RUnlock()
		if len(list) == 0 {
			break
		}
		batch := shard.Batch{Lazy: true}
		for _, o := range list {
			if behind = o.Position; o.Sender != 0 {
				continue
			}
			rec, err := b.record(queue.Entry{Position: o.Position, Size: o.Size}) // its check tells of an error
			if c := named[rec.BornHost]; err == nil && c != nil && c.from <= o.Position {
				o.Sender = txn.Sender(c.sender.Load())
				batch.Command(o.Check(o.Next))
			}
		}
		if batch.Empty() {
			continue
		}
		if err := b.shard.Do(ctx, &batch); err != nil {
			return err
		}
	}
	return nil
}

// askable is the connected producers of a group.
type askable struct {
	all  []*Client
	byID map[txn.Sender][]*Client
}

func newAskable(clients []*Client) askable {
	a := askable{all: clients, byID: map[txn.Sender][]*Client{}}
	for _, c := range clients {
		id := txn.SenderOf(c.ID)
		a.byID[id] = append(a.byID[id], c)
	}
	return a
}

// whom says who is asked now (ms) about a half message that came from an address, and counts the check in o. Nil: nobody is,
// because its sender has one check interval to come back.
func (b *Broker) whom(o *txn.Open, born netip.AddrPort, group askable, now int64) Peer {
	interval := b.conf.Load().TransactionInterval.Milliseconds()
	conn, missed := b.senders.find(o, born)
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
	case conn == nil && o.Sender != 0 && max(now-missed, missed-now) < min(interval, maxGrace.Milliseconds()):
		return nil
	default:
		peer = group.other(o, born.Addr())
		o.Others++
	}
	o.Checks++
	return peer
}

func (c *Conn) is(client *Client) bool { return client.Peer == c.Peer }

// other is the producer whose turn it is when the sender is gone. The turns begin at the sender's host, where it may live on
// under a name that is not known as its.
func (a askable) other(o *txn.Open, host netip.Addr) Peer {
	first := slices.IndexFunc(a.all, func(c *Client) bool { return c.Peer.Addr().Addr() == host })
	if first < 0 {
		first = int(int64(o.Offset) % int64(len(a.all)))
	}
	return a.all[(first+int(o.Others))%len(a.all)].Peer
}
