package broker

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// The clients of TestADayOfAGroup. They behave as the classic ones do: each divides the queues by itself, some time after it is told of a change.

// dayPeer is a connection.
type dayPeer struct {
	quiet
	addr    netip.AddrPort
	changed atomic.Bool
	checks  []*clients.TransactionCheck
}

func (p *dayPeer) Addr() netip.AddrPort                         { return p.addr }
func (p *dayPeer) ConsumersChanged(string)                      { p.changed.Store(true) }
func (p *dayPeer) CheckTransaction(c *clients.TransactionCheck) { p.checks = append(p.checks, c) }

func (d *day) connect() *dayPeer {
	d.events++
	return &dayPeer{addr: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(d.events))}
}

type received struct {
	sent   *sent
	offset message.QueueOffset
	events int // of the day, when it was pulled
}

// taken is a queue that a member has.
type taken struct {
	clients.QueueID
	next   message.QueueOffset
	buffer []received
}

// done is how far it is consumed.
func (q *taken) done() message.QueueOffset {
	if len(q.buffer) > 0 {
		return q.buffer[0].offset
	}
	return q.next
}

type dayMember struct {
	d       *day
	id      string
	release *release
	peer    *dayPeer
	client  *clients.Client // nil: it is not connected
	queues  []*taken
	late    []*taken // that it has lost, and whose last commits are on their way
}

func (d *day) join(r *release) {
	m := &dayMember{d: d, id: fmt.Sprint(d.rng.IntN(10), "-", d.events), release: r}
	d.note("members came", m.id, *r)
	d.members = append(d.members, m)
	m.beat()
}

func (m *dayMember) beat() {
	if m.client == nil {
		m.peer = m.d.connect()
		m.client = &clients.Client{ID: m.id, Version: 513, Peer: m.peer}
	}
	c := &clients.Consumer{Group: "G", Type: "CONSUME_PASSIVELY", Model: clients.Clustering}
	tags := strings.ReplaceAll(strings.Trim(fmt.Sprint(m.release.tags), "[]"), " ", "||")
	for _, topic := range m.release.topics {
		c.Subscriptions = append(c.Subscriptions, clients.Subscription{Topic: topic, Type: "TAG", Expression: tags})
	}
	m.d.pass(func(p *testPass) {
		_, _, err := p.b.Clients.Beat(m.client, &clients.Heartbeat{Consumers: []*clients.Consumer{c}})
		require.NoError(m.d.t, err)
	})
	m.peer.changed.Store(true)
}

func (m *dayMember) disconnect() {
	if m.client != nil {
		m.d.b.Clients.Gone(m.client)
	}
	m.client, m.late = nil, nil
}

func (m *dayMember) leave(dies bool) {
	if dies || m.client == nil {
		m.d.note("members died", m.id)
	} else {
		m.d.note("members left", m.id)
		m.commit(m.queues...)
		m.d.b.Clients.Unregister(m.client, m.id, "", "G")
	}
	m.disconnect()
	m.d.members = slices.DeleteFunc(m.d.members, func(o *dayMember) bool { return o == m })
}

func (m *dayMember) unbalanced() bool { return m.client == nil || m.peer.changed.Load() }

func (m *dayMember) busy() bool {
	return m.unbalanced() || len(m.late) > 0 || slices.ContainsFunc(m.queues, func(q *taken) bool { return q.done() != m.d.b.end(q.Topic, q.Queue) })
}

func (m *dayMember) step() {
	rng := m.d.rng
	for _, q := range m.queues {
		for ; len(q.buffer) > 0 && rng.IntN(4) > 0; q.buffer = q.buffer[1:] {
			m.d.consume(m, q.buffer[0])
		}
	}
	if m.client == nil {
		if rng.IntN(5) == 0 {
			m.beat()
		}
		return
	}
	if rng.IntN(2) == 0 && m.peer.changed.Swap(false) {
		m.rebalance()
	}
	if rng.IntN(3) == 0 {
		m.commit(m.late...)
		m.late = nil
	}
	if rng.IntN(5) == 0 {
		m.commit(m.queues...)
	}
	m.pullAll()
}

func (m *dayMember) rebalance() {
	m.commit(m.late...) // a connection keeps the order
	ids, had := m.d.b.Clients.Partners("G", m.client), m.queues
	m.client.Balances.Store(false) // as if another shard had answered
	m.queues = nil
	for _, topic := range m.release.topics {
		for id := slices.Index(ids, m.id); id < dayQueues; id += len(ids) {
			q := &taken{QueueID: clients.QueueID{Topic: topic, Queue: int32(id)}}
			if i := slices.IndexFunc(had, func(o *taken) bool { return o.QueueID == q.QueueID }); i >= 0 {
				q = had[i]
				had = slices.Delete(had, i, i+1)
			} else {
				q.next = m.offset(q.QueueID)
			}
			m.queues = append(m.queues, q)
		}
	}
	m.late = had
}

func (m *dayMember) offset(q clients.QueueID) (at message.QueueOffset) {
	var err error
	m.d.pass(func(p *testPass) { at, err = p.pull.Offset([]byte("G"), []byte(q.Topic), q.Queue, true, m.client) })
	if errors.Is(err, store.ErrCold) {
		at, err = m.d.b.store.FirstOffset(q.Topic, q.Queue)
	}
	require.NoError(m.d.t, err)
	return at
}

func (m *dayMember) commit(queues ...*taken) {
	m.d.pass(func(p *testPass) {
		for _, q := range queues {
			outcome, err := p.pull.Commit(&pulling.CommitRequest{Group: []byte("G"), Topic: []byte(q.Topic), QueueID: q.Queue, Offset: q.done(), Client: m.client})
			require.NoError(m.d.t, err)
			if outcome == pulling.CommitLate {
				m.d.counts["late commits"]++
			}
		}
	})
}

func (m *dayMember) pullAll() {
	for _, q := range slices.Clone(m.queues) {
		if slices.Contains(m.release.topics, q.Topic) {
			m.pull(q)
		}
	}
}

// pull is false when the member has had to drop the queue.
func (m *dayMember) pull(q *taken) bool {
	d := m.d
	r := &pulling.Request{Group: []byte("G"), Topic: []byte(q.Topic), QueueID: q.Queue, Offset: q.next, Max: 4, Commit: q.done(), Client: m.client}
	var got *pulling.Pulled
	var body []byte
	var err error
	d.pass(func(p *testPass) {
		if got, err = p.pull.Pull(p.b.admittedRead(), r); err == nil {
			body, err = got.AppendRecords(nil)
		}
	})
	if errors.Is(err, store.ErrCold) {
		got, err = d.b.pulling.Pull(d.t.Context(), d.b.admittedRead(), r, nil)
		require.NoError(d.t, err)
		body, err = got.AppendRecords(nil)
	}
	require.NoError(d.t, err)
	res := got.Result
	if res.Status == pulling.OffsetReset {
		m.commit(q) // its timer comes before it has understood
		q.next, q.buffer = res.Next, nil
		m.queues, m.late = slices.DeleteFunc(m.queues, func(o *taken) bool { return o == q }), append(m.late, q)
		m.peer.changed.Store(true)
		return false
	}
	for q.next = res.Next; len(body) > 0; {
		var rec message.Record
		n, err := rec.Parse(body)
		require.NoError(d.t, err)
		id, err := strconv.Atoi(string(rec.Body))
		require.NoError(d.t, err)
		require.True(d.t, m.release.wants(d.messages[id]))
		q.buffer, body = append(q.buffer, received{d.messages[id], rec.QueueOffset, d.events}), body[n:]
	}
	return true
}

// seek goes back behind its last commit in a queue that nobody else takes for its own, commits that, and often ends before it has consumed anything.
func (m *dayMember) seek() {
	d := m.d
	if len(m.queues) == 0 || slices.ContainsFunc(d.members, (*dayMember).unbalanced) {
		return
	}
	q := m.queues[d.rng.IntN(len(m.queues))]
	committed := q.done() // by the pull
	if committed == 0 || !m.pull(q) {
		return
	}
	was := q.done()
	q.next, q.buffer = max(committed-message.QueueOffset(1+d.rng.IntN(10)), 0), nil
	d.note("seeks", m.id, *m.release, q.QueueID, was, q.next)
	d.replay(q.QueueID, q.next, was, m.release)
	m.commit(q)
	if d.rng.IntN(2) == 0 {
		m.leave(true)
	}
}

// local is the local part of a transaction.
type local struct {
	sent *sent
	end  transactions.EndRequest
	due  time.Time
}

// dayProducer sends messages, some in transactions. Asked about another producer's, it rolls back what is not in the database.
type dayProducer struct {
	d       *day
	id      string
	peer    *dayPeer
	conn    *Caller // nil: it is not connected
	running []local
}

func (p *dayProducer) step(traffic bool) {
	d := p.d
	if p.conn == nil {
		if d.rng.IntN(2) == 0 {
			p.peer = d.connect()
			p.conn = &Caller{Identity: Identity{Protocol: admission.Classic, Addr: p.peer.addr}, Peer: p.peer}
			require.NoError(d.t, d.b.Heartbeat(d.t.Context(), p.conn, &clients.Heartbeat{ClientID: p.id, Producers: []string{"P"}}))
		}
		return
	}
	p.running = slices.DeleteFunc(p.running, func(l local) bool {
		if time.Now().Before(l.due) {
			return false
		}
		if d.rng.IntN(4) > 0 {
			d.publish(l.sent)
		}
		if d.rng.IntN(8) > 0 { // else the decision is lost
			p.decide(l.sent, l.end)
		}
		return true
	})
	for _, c := range p.peer.checks {
		d.counts["checks"]++
		p.conn.Answered()
		id, err := strconv.Atoi(c.Key)
		require.NoError(d.t, err)
		if !slices.ContainsFunc(p.running, func(l local) bool { return l.sent.id == id }) {
			p.decide(d.messages[id], transactions.EndRequest{Half: c.Half, Offset: c.Offset, Answer: true})
		}
	}
	p.peer.checks = nil
	if traffic {
		p.send()
	}
}

func (d *day) publish(m *sent) {
	m.committed = true
	if m.tag != 0 {
		d.owed[m] = true
	}
}

func (p *dayProducer) decide(m *sent, end transactions.EndRequest) {
	end.Group, end.Actor, end.Decision = "P", p.id, entry.Rollback
	if m.committed {
		end.Decision = entry.Commit
	}
	if err := p.d.b.transactions.End(p.d.t.Context(), &end); err != nil {
		p.d.fail("%s cannot decide %+v: %v", p.id, *m, err)
	}
}

func (p *dayProducer) send() {
	d, to := p.d, p.d.now
	if d.old != nil && d.rng.IntN(2) == 0 {
		to = d.old
	}
	m := &sent{id: len(d.messages), place: clients.QueueID{Topic: to.topics[d.rng.IntN(len(to.topics))], Queue: d.rng.Int32N(dayQueues)}, again: !d.calm}
	if d.rng.IntN(8) > 0 {
		m.tag = to.tags[d.rng.IntN(len(to.tags))]
	}
	d.messages = append(d.messages, m)
	r := benchSend()
	r.Topic, r.QueueID, r.Body, r.BornHost, r.Caller = []byte(m.place.Topic), m.place.Queue, fmt.Append(nil, m.id), p.peer.addr, p.conn
	r.Properties = fmt.Appendf(nil, "TAGS\x01%d\x02UNIQ_KEY\x01%d\x02", m.tag, m.id)
	half := d.rng.IntN(6) == 0
	if half {
		r.Properties = append(r.Properties, "TRAN_MSG\x01true\x02PGROUP\x01P\x02"...)
	}
	stored, err := d.b.sending.Send(d.t.Context(), admittedSend, &r)
	require.NoError(d.t, err)
	if !half {
		d.publish(m)
		return
	}
	d.counts["transactions"]++
	end := transactions.EndRequest{Half: stored.Positions[0], Offset: stored.Offset}
	p.running = append(p.running, local{m, end, time.Now().Add(time.Duration(d.rng.IntN(10)) * time.Second)})
}
