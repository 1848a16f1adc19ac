package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

// send sends bodies one by one.
func send(t *testing.T, p *client.Producer, topic string, bodies ...string) (all []client.Sent) {
	t.Helper()
	for _, b := range bodies {
		sent, err := p.Send(within(t), &client.Message{Topic: topic, Body: []byte(b)})
		require.NoError(t, err)
		all = append(all, sent)
	}
	return all
}

// consume collects what a new member of a group gets.
func consume(t *testing.T, c *client.Client, group string, opts ...client.ConsumerOption) (*client.Consumer, *seen) {
	t.Helper()
	s := newSeen()
	k, err := c.Consumer(group, s.handle, opts...)
	require.NoError(t, err)
	return k, s
}

func (s *seen) take(t *testing.T, n int) (bodies []string) {
	t.Helper()
	for range n {
		bodies = append(bodies, string(s.next(t).Body))
	}
	slices.Sort(bodies)
	return bodies
}

func deadLetterAtOnce(t *testing.T, addr string) {
	c := connect(t, addr, client.WithLogger(nil))
	topic, group := fresh("hopeless"), fresh("strict")
	send(t, producer(t, c), topic, "never")
	_, err := c.Consumer(group, func(context.Context, *client.Delivery) error { return client.DeadLetter(errors.New("not for us")) },
		client.Subscribe(topic, ""), client.FromFirst())
	require.NoError(t, err)
	l, err := c.Puller(fresh("undertaker"), client.FromFirst())
	require.NoError(t, err)
	dead := "%DLQ%" + group
	var queues []client.Queue
	require.Eventually(t, func() bool {
		queues, err = l.Queues(within(t), dead)
		return err == nil && len(queues) > 0
	}, limit, 100*time.Millisecond)
	require.NoError(t, l.Assign(within(t), queues...))
	ds, err := l.Poll(within(t), 10)
	require.NoError(t, err)
	require.Equal(t, "never", string(ds[0].Body))
}

func transactionsAskedFor(t *testing.T, addr string) {
	topic := fresh("transfers")
	asked := make(chan string, 10)
	c := connect(t, addr, client.WithLogger(nil))
	p := producer(t, c, client.ProducerGroup(fresh("bank")), client.CheckTransactions(func(_ context.Context, half *client.Delivery) client.Decision {
		asked <- half.Topic
		if string(half.Body) == "yes" {
			return client.Commit
		}
		return client.Rollback
	}))
	for _, body := range []string{"no", "yes"} {
		_, err := p.SendInTransaction(within(t), &client.Message{Topic: topic, Body: []byte(body)}, func(context.Context, string) error { return client.ErrUndecided })
		require.ErrorIs(t, err, client.ErrUndecided)
	}
	_, s := consume(t, c, fresh("ledger"), client.Subscribe(topic, ""), client.FromFirst())
	require.Equal(t, topic, <-asked)
	require.Equal(t, "yes", string(s.next(t).Body))
}

func filters(t *testing.T, addr string) {
	c := connect(t, addr)
	p := producer(t, c)
	topic := fresh("filtered")
	for i := range 12 {
		_, err := p.Send(within(t), &client.Message{
			Topic: topic, Body: fmt.Append(nil, i), Tag: []string{"a", "b", "c"}[i%3], Properties: map[string]string{"price": fmt.Sprint(i)},
		})
		require.NoError(t, err)
	}
	_, byTag := consume(t, c, fresh("tags"), client.Subscribe(topic, "a || c"), client.FromFirst())
	_, bySQL := consume(t, c, fresh("sql"), client.SubscribeSQL(topic, "price BETWEEN 3 AND 5 OR TAGS = 'b'"), client.FromFirst())
	require.Equal(t, []string{"0", "11", "2", "3", "5", "6", "8", "9"}, byTag.take(t, 8))
	require.Equal(t, []string{"1", "10", "3", "4", "5", "7"}, bySQL.take(t, 6))
}

func delays(t *testing.T, addr string) {
	c := connect(t, addr)
	p := producer(t, c)
	topic := fresh("later")
	due := map[string]time.Time{} // a delay counts from its send, so a slow send changes the order
	for _, m := range []*client.Message{
		{Body: []byte("time"), DeliverAt: time.Now().Add(3 * time.Second)}, {Body: []byte("level"), DelayLevel: 1}, {Body: []byte("delay"), Delay: 2 * time.Second},
	} {
		m.Topic = topic
		due[string(m.Body)] = cmp.Or(m.DeliverAt, time.Now().Add(max(m.Delay, time.Second)))
		_, err := p.Send(within(t), m)
		require.NoError(t, err)
	}
	_, s := consume(t, c, fresh("patient"), client.Subscribe(topic, ""), client.FromFirst())
	for len(due) > 0 {
		body := string(s.next(t).Body)
		require.Contains(t, due, body)
		require.GreaterOrEqual(t, time.Since(due[body]), -10*time.Millisecond, body)
		delete(due, body)
	}
}

func recalls(t *testing.T, addr string) {
	c := connect(t, addr)
	p := producer(t, c)
	var topic string
	var err error
	delay := fitting(3*time.Second, func(delay time.Duration) {
		topic = fresh("recalled")
		must(p.Send(within(t), &client.Message{Topic: topic, Body: []byte("stays"), Delay: delay}))
		err = p.Recall(within(t), must(p.Send(within(t), &client.Message{Topic: topic, Body: []byte("goes"), Delay: delay})).Handle)
	})
	require.NoError(t, err)
	must(p.Send(within(t), &client.Message{Topic: topic, Body: []byte("end"), Delay: delay + time.Second}))
	_, s := consume(t, c, fresh("patient"), client.Subscribe(topic, ""), client.FromFirst())
	require.Equal(t, []string{"end", "stays"}, s.take(t, 2))
}

func beginnings(t *testing.T, addr string) {
	c := connect(t, addr)
	p := producer(t, c)
	topic := fresh("history")
	send(t, p, topic, "old")
	middle := time.Now().Add(20 * time.Millisecond)
	require.Eventually(t, func() bool { return time.Now().After(middle) }, limit, time.Millisecond)
	send(t, p, topic, "new")
	_, first := consume(t, c, fresh("first"), client.Subscribe(topic, ""), client.FromFirst())
	_, since := consume(t, c, fresh("since"), client.Subscribe(topic, ""), client.FromTime(middle))
	require.Equal(t, []string{"new", "old"}, first.take(t, 2))
	require.Equal(t, []string{"new"}, since.take(t, 1))
	_, last := consume(t, c, fresh("last"), client.Subscribe(topic, ""), client.FromLast())
	send(t, p, topic, "newest")
	require.Equal(t, []string{"newest"}, last.take(t, 1))
}

func broadcasts(t *testing.T, addr string) {
	topic, group := fresh("news"), fresh("readers")
	p := producer(t, connect(t, addr))
	send(t, p, topic, "one", "two")
	for range 2 {
		_, s := consume(t, connect(t, addr), group, client.Subscribe(topic, ""), client.Broadcast(), client.FromFirst())
		require.Equal(t, []string{"one", "two"}, s.take(t, 2))
	}
}

func sharing(t *testing.T, addr string) { shareAll(t, addr) }

func sharingByServer(t *testing.T, addr string) { shareAll(t, addr, client.BalanceByServer()) }

// shareAll has members come and go: each queue is somebody's, and everything is consumed.
func shareAll(t *testing.T, addr string, opts ...client.ConsumerOption) {
	topic, group := fresh("shared"), fresh("team")
	p := producer(t, connect(t, addr))
	var sent []string
	for i := range 20 {
		sent = append(sent, fmt.Sprint(i))
	}
	slices.Sort(sent)
	send(t, p, topic, sent[:10]...)
	opts = append(opts, client.Subscribe(topic, ""), client.FromFirst(), client.CommitEvery(20*time.Millisecond))
	a, one := consume(t, connect(t, addr), group, opts...)
	require.Equal(t, sent[:10], one.take(t, 10))
	operator, err := connect(t, addr).Admin(within(t))
	require.NoError(t, err)
	require.Eventually(t, func() bool { // what is not committed comes again after a slow hand-over
		offsets, _ := operator.Offsets(t.Context(), group, topic)
		var sum int64
		for _, o := range offsets {
			sum += o.Committed
		}
		return sum == 10
	}, limit, 10*time.Millisecond)
	route, err := operator.Route(within(t), topic)
	require.NoError(t, err)
	queues := 4 * len(route.Brokers)
	b, two := consume(t, connect(t, addr), group, opts...)
	own := func(k *client.Consumer) int {
		return len(slices.DeleteFunc(k.Queues(), func(q client.Queue) bool { return q.Topic != topic }))
	}
	require.Eventually(t, func() bool { return own(a) == queues/2 && own(b) == queues/2 }, limit, 10*time.Millisecond)
	require.NoError(t, a.Close())
	require.Eventually(t, func() bool { return own(b) == queues }, limit, 10*time.Millisecond)
	send(t, p, topic, sent[10:]...)
	require.Equal(t, sent[10:], two.take(t, 10))
}

func administration(t *testing.T, addr string) {
	c := connect(t, addr)
	a, err := c.Admin(within(t))
	require.NoError(t, err)
	topic, group := fresh("managed"), fresh("managers")
	require.NoError(t, a.PutTopic(within(t), topic, admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite}))
	brokers, err := a.Brokers(within(t))
	require.NoError(t, err)
	require.Eventually(t, func() bool { r, err := a.Route(within(t), topic); return err == nil && len(r.Brokers) == len(brokers) }, limit, 10*time.Millisecond)
	sent := send(t, producer(t, c), topic, "one", "two", "three")
	k, s := consume(t, c, group, client.Subscribe(topic, ""), client.FromFirst())
	s.take(t, 3)
	require.NoError(t, k.Close()) // which commits
	offsets, err := a.Offsets(within(t), group, topic)
	require.NoError(t, err)
	require.Len(t, offsets, 2*len(brokers))
	var committed int64
	for _, o := range offsets {
		committed += max(o.Committed, 0) // an empty queue may have no commit
	}
	require.EqualValues(t, 3, committed)
	found, err := a.ByID(within(t), topic, sent[1].ID)
	require.NoError(t, err)
	require.Equal(t, "two", string(found.Body))
	require.NoError(t, a.DeleteTopic(within(t), topic))
}
