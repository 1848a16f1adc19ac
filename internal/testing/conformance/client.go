package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// client is a connection, with short forms of the usual requests. Those that return no error must succeed.
type client struct {
	Client
	t       *testing.T
	ctx     context.Context
	close   func()
	calls   sync.WaitGroup
	version int32
	notices chan string // groups whose members changed
	checks  chan clients.TransactionCheck
}

func (r *rig) client() *client {
	ctx, cancel := context.WithTimeout(context.Background(), 10*patience)
	c := &client{t: r.t, ctx: ctx, version: 513, notices: make(chan string, 1024), checks: make(chan clients.TransactionCheck, 64)}
	c.Client = r.dial(c)
	c.close = sync.OnceFunc(func() {
		cancel()
		c.Disconnect()
		c.calls.Wait()
	})
	r.t.Cleanup(c.close)
	return c
}

func (c *client) ConsumersChanged(group string) { c.notices <- group }

func (c *client) CheckTransaction(check *clients.TransactionCheck) {
	own := *check
	own.Record = bytes.Clone(own.Record)
	c.checks <- own
}

// later makes a call in the background. Such calls arrive in any order.
func later[T any](c *client, call func() T) <-chan T {
	answer := make(chan T, 1)
	c.calls.Go(func() { answer <- call() })
	return answer
}

// The answers to requests.
type (
	sent struct {
		sending.Sent
		err error
	}
	pulled struct {
		pulling.Result
		records []message.Record
		err     error
	}
	popped struct {
		broker.Received
		err error
	}
	offset struct {
		at  int64
		err error
	}
)

func (c *client) send(topic string, queue int, body, properties string, o ...sendOption) (a sent) {
	a.Sent, a.err = c.Send(c.ctx, apply(&sending.Request{
		Topic: []byte(topic), QueueID: int32(queue), Body: []byte(body), Properties: []byte(properties),
		DefaultTopic: []byte("TBW102"), DefaultQueues: 4, BornTime: epoch, MaxReconsume: -1,
	}, o...))
	return a
}

func (c *client) sendLater(topic string, queue int, body, properties string, o ...sendOption) <-chan sent {
	return later(c, func() sent { return c.send(topic, queue, body, properties, o...) })
}

// stored is a send that must succeed.
func (c *client) stored(topic string, queue int, body, properties string, o ...sendOption) sent {
	a := c.send(topic, queue, body, properties, o...)
	require.NoError(c.t, a.err)
	return a
}

// mustSend returns the offset in the queue.
func (c *client) mustSend(topic string, queue int, body, properties string, o ...sendOption) int64 {
	return int64(c.stored(topic, queue, body, properties, o...).Offset)
}

// fill sends the same n times.
func (c *client) fill(topic string, queue, n int, body string) {
	for range n {
		c.mustSend(topic, queue, body, "")
	}
}

// numbered sends "0", "1" and so on to the first queue.
func (c *client) numbered(topic string, n int) {
	for i := range n {
		c.mustSend(topic, 0, fmt.Sprint(i), "")
	}
}

// half sends a half message of producer group PG.
func (c *client) half(topic string, queue int, body, key string, more ...string) sent {
	return c.stored(topic, queue, body, halfProps(key, more...), sysFlag(4))
}

// end decides a transaction; 0 is "unknown".
func (c *client) end(h sent, d entry.Decision, o ...endOption) error {
	return c.End(c.ctx, apply(&transactions.EndRequest{Half: h.Positions[0], Offset: h.Offset, Group: "PG", Decision: d}, o...))
}

func (c *client) mustEnd(h sent, d entry.Decision) { require.NoError(c.t, c.end(h, d)) }

// shown is the message in a check.
func shown(t *testing.T, check clients.TransactionCheck) (r message.Record) {
	_, err := r.Parse(check.Record)
	require.NoError(t, errors.Join(err, r.CheckBody()))
	return r
}

type recalled struct {
	key string
	err error
}

func (c *client) recall(topic, handle string) (a recalled) {
	a.key, a.err = c.Recall(c.ctx, &timers.RecallRequest{Topic: topic, Handle: handle})
	return a
}

// pull brings its own subscription, to everything.
func (c *client) pull(group, topic string, queue int, at int64, o ...pullOption) (a pulled) {
	a.Result, a.records, a.err = c.Pull(c.ctx, apply(&pulling.Request{
		Group: []byte(group), Topic: []byte(topic), QueueID: int32(queue), Offset: message.QueueOffset(at), Max: 32, Commit: -1,
		HasExpression: true, ExpressionType: []byte("TAG"), Expression: []byte("*"),
	}, o...))
	return a
}

// pullLater begins a pull that waits for longer than a scenario does.
func (c *client) pullLater(group, topic string, queue int, at int64, o ...pullOption) <-chan pulled {
	return later(c, func() pulled { return c.pull(group, topic, queue, at, waitFor(5*patience), combine(o...)) })
}

func (a pulled) next() int64 { return int64(a.Next) }

// requireStatus checks that a pull has ended in one of these ways.
func requireStatus(t *testing.T, a pulled, want ...pulling.Status) {
	t.Helper()
	require.NoError(t, a.err)
	require.Contains(t, want, a.Status)
	require.Equal(t, a.Status == pulling.Found, len(a.records) > 0)
}

func requirePulled(t *testing.T, a pulled, status pulling.Status, next, low, high int64) {
	t.Helper()
	requireStatus(t, a, status)
	require.Equal(t, []int64{next, low, high}, []int64{a.next(), int64(a.Min), int64(a.Max)}, "next, smallest and end offset")
}

// read pulls what is in a queue from an offset on.
func (c *client) read(topic string, queue int, at int64) []message.Record {
	a := c.pull("READER", topic, queue, at)
	requireStatus(c.t, a, pulling.Found, pulling.OffsetOverflowOne, pulling.NoMessageInQueue)
	return a.records
}

// await waits until there is a message at an offset.
func (c *client) await(topic string, queue int, at int64) message.Record {
	var a pulled
	eventually(c.t, func() bool { a = c.pull("READER", topic, queue, at); return len(a.records) > 0 }, "a message in "+topic)
	return a.records[0]
}

func bodies(rs []message.Record) (out []string) {
	for _, r := range rs {
		out = append(out, string(r.Body))
	}
	return out
}

func properties(r message.Record) map[string]string {
	m := map[string]string{}
	for k, v := range message.Properties(r.Properties) {
		m[string(k)] = string(v)
	}
	return m
}

func commitOf(group, topic string, queue int32, at int64) *pulling.CommitRequest {
	return &pulling.CommitRequest{Group: []byte(group), Topic: []byte(topic), QueueID: queue, Offset: message.QueueOffset(at)}
}

func (c *client) tryCommit(group, topic string, queue int32, at int64) error {
	_, err := c.Commit(c.ctx, commitOf(group, topic, queue, at))
	return err
}

func (c *client) commit(group, topic string, queue int32, at int64) pulling.Committed {
	outcome, err := c.Commit(c.ctx, commitOf(group, topic, queue, at))
	require.NoError(c.t, err)
	return outcome
}

func (c *client) committed(group, topic string, queue int32) offset {
	at, err := c.Offset(c.ctx, &broker.OffsetRequest{Group: []byte(group), Topic: []byte(topic), QueueID: queue})
	return offset{int64(at), err}
}

// begin asks where to begin: at the committed offset, or at the start of a young queue.
func (c *client) begin(group, topic string, queue int32) offset {
	at, err := c.Offset(c.ctx, &broker.OffsetRequest{Group: []byte(group), Topic: []byte(topic), QueueID: queue, FromYoung: true})
	return offset{int64(at), err}
}

// awaitCommitted is for a commit whose answer does not wait for the log: one in a pull, or one that counts only in part.
func (c *client) awaitCommitted(group, topic string, queue int32, want int64) {
	eventually(c.t, func() bool { return c.committed(group, topic, queue) == offset{at: want} }, "the offset of "+group)
}

func (c *client) requireCommitted(group, topic string, queue int32, want int64) {
	require.Equal(c.t, offset{at: want}, c.committed(group, topic, queue))
}

func (c *client) sendBack(group string, at message.Position, level int32) error {
	return c.SendBack(c.ctx, &retries.Request{Group: group, Position: at, DelayLevel: level, MaxReconsume: -1})
}

func (c *client) tryPop(group, topic string, o ...popOption) (a popped) {
	a.Received, a.err = c.Receive(c.ctx, apply(&popping.Request{
		Group: []byte(group), Topic: []byte(topic), QueueID: -1, Max: 32, Invisible: 60_000, ExpressionType: []byte("TAG"), Expression: []byte("*"),
	}, o...))
	return a
}

func poppedOf(t *testing.T, a popped) []broker.Delivery {
	require.NoError(t, a.err)
	require.False(t, a.Full)
	return a.Messages
}

func (c *client) pop(group, topic string, o ...popOption) []broker.Delivery {
	return poppedOf(c.t, c.tryPop(group, topic, o...))
}

// popLater begins a pop that waits for longer than a scenario does.
func (c *client) popLater(group, topic string, o ...popOption) <-chan popped {
	return later(c, func() popped { return c.tryPop(group, topic, popWait(5*patience), combine(o...)) })
}

// popSoon pops until something comes.
func (c *client) popSoon(group, topic string, o ...popOption) (got []broker.Delivery) {
	for len(got) == 0 {
		got = poppedOf(c.t, wait(c.t, c.popLater(group, topic, o...)))
	}
	return got
}

func (c *client) tryAck(p broker.Delivery) error { return c.Ack(c.ctx, p.Receipt) }

// ack acknowledges messages one by one.
func (c *client) ack(ps ...broker.Delivery) {
	for _, p := range ps {
		require.NoError(c.t, c.tryAck(p))
	}
}

// hide returns the message with its new receipt.
func (c *client) hide(p broker.Delivery, d time.Duration) broker.Delivery {
	renewed, err := c.ChangeInvisible(c.ctx, p.Receipt, d)
	require.NoError(c.t, err)
	p.Receipt = renewed
	return p
}

func (c *client) beat(id string, consumers ...*clients.Consumer) {
	require.NoError(c.t, c.Heartbeat(c.ctx, &clients.Heartbeat{ClientID: id, Version: c.version, Producers: []string{"CLIENT_INNER_PRODUCER"}, Consumers: consumers}))
}

// produce makes the client a producer of a group.
func (c *client) produce(id, group string) {
	require.NoError(c.t, c.Heartbeat(c.ctx, &clients.Heartbeat{ClientID: id, Version: c.version, Producers: []string{group, "CLIENT_INNER_PRODUCER"}}))
}

// join makes the client a member of a group that subscribes topics entirely.
func (c *client) join(id, group string, topics ...string) {
	c.beat(id, consumer(group, whole(topics)...))
}

func (c *client) unregister(id, producerGroup, consumerGroup string) {
	require.NoError(c.t, c.Unregister(c.ctx, id, producerGroup, consumerGroup))
}

// partners are those with whom the client divides the queues of group G.
func (c *client) partners() []string {
	ids, err := c.Partners(c.ctx, "G")
	require.NoError(c.t, err)
	return ids
}

func queuesOf(topic string, ids ...int32) (list []clients.QueueID) {
	for _, id := range ids {
		list = append(list, clients.QueueID{Topic: topic, Queue: id})
	}
	return list
}

// lock requests queue locks, and returns the queues that the client now owns.
func (c *client) lock(group, id, topic string, queues ...int32) (got []int32) {
	locked, err := c.Lock(c.ctx, group, id, queuesOf(topic, queues...))
	require.NoError(c.t, err)
	for _, q := range locked {
		require.Equal(c.t, topic, q.Topic)
		got = append(got, q.Queue)
	}
	return got
}

func (c *client) unlock(group, id, topic string, queues ...int32) {
	require.NoError(c.t, c.Unlock(c.ctx, group, id, queuesOf(topic, queues...)))
}
