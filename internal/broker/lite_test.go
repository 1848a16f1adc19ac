package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// liteRig is a broker with a manual clock, the parent topic T and the group G.
type liteRig struct{ *keeping }

const liteInvisible = time.Hour

func newLiteRig(t *testing.T, groupAttributes map[string]string) liteRig {
	r := liteRig{newKeeping(t)}
	t.Cleanup(func() {
		r.b.lite.Reset()
		require.NoError(t, r.b.Close())
	})
	g := entry.DefaultGroup("G")
	g.RetryMaxTimes, g.Attributes = 2, groupAttributes
	require.NoError(t, r.b.store.Do(t.Context(), &entry.PutGroup{Group: g}))
	return r
}

// publish sends messages to the lite topic that the first letter of each body names.
func (r liteRig) publish(bodies ...string) {
	for _, body := range bodies {
		require.NoError(r.t, r.sendTo(body, queue.LiteQueue("T", body[:1]), message.PropertyLiteTopic+"\x01"+body[:1]+"\x02"))
	}
}

func (r liteRig) advance(d time.Duration) {
	r.now.Add(d.Milliseconds())
	r.b.store.Clock.Set()
	r.b.lite.Rescan()
}

func (r liteRig) restart() {
	r.b.lite.Reset()
	r.b.store.Shard.CheckpointNow()
	require.NoError(r.t, r.b.Close())
	r.open()
}

// liteClient is a consumer of group G.
type liteClient struct {
	clients.Peer
	liteRig
	id      string
	caller  *Caller
	evicted []string
}

func (r liteRig) client(id string, names ...string) *liteClient {
	c := &liteClient{liteRig: r, id: id}
	c.caller = &Caller{Identity: tester.Identity, Peer: c}
	require.NoError(r.t, c.sync(lite.Add, names...))
	return c
}

func (c *liteClient) LiteEvicted(e lite.Eviction) { c.evicted = append(c.evicted, e.Name) }

func (c *liteClient) sync(action lite.Action, names ...string) error {
	return c.b.SyncLite(c.t.Context(), c.caller, &lite.Request{Action: action, ClientID: c.id, Group: "G", Topic: "T", Names: names})
}

func (c *liteClient) request() *popping.Request {
	return &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: liteInvisible.Milliseconds(), FromEnd: true, Subscriber: c.id}
}

// deliveries spells each message as its body and its earlier attempts, sorted by lite topic.
func deliveries(got Received) string {
	list := slices.Clone(got.Messages)
	slices.SortStableFunc(list, func(a, b Delivery) int { return strings.Compare(a.Receipt.Lite, b.Receipt.Lite) })
	var words []string
	for _, d := range list {
		words = append(words, fmt.Sprintf("%s/%d", d.Record.Body, d.Attempts))
	}
	return strings.Join(words, " ")
}

// expect receives once, and returns the receipts by body after a round trip through their text.
func (c *liteClient) expect(want string, change ...func(*popping.Request)) map[string]popping.Receipt {
	c.t.Helper()
	request := c.request()
	for _, f := range change {
		f(request)
	}
	got, err := c.b.Receive(c.t.Context(), c.caller, request)
	require.NoError(c.t, err)
	require.Equal(c.t, want, deliveries(got))
	receipts := map[string]popping.Receipt{}
	for _, d := range got.Messages {
		require.Equal(c.t, "T", string(d.Record.Topic))
		receipts[string(d.Record.Body)], err = popping.ParseReceipt("G", "T", d.Receipt.Text())
		require.NoError(c.t, err)
	}
	return receipts
}

func (c *liteClient) ack(receipts map[string]popping.Receipt, bodies ...string) {
	c.t.Helper()
	for body, receipt := range receipts {
		if len(bodies) == 0 || slices.Contains(bodies, body) {
			require.NoError(c.t, c.b.Ack(c.t.Context(), c.caller, receipt))
		}
	}
}

// await starts a long poll, and returns when it waits.
func (c *liteClient) await(ctx context.Context) (answer func() string) {
	before, request := c.b.Gauges().Waiting, c.request()
	request.Wait = time.Minute
	ended := make(chan string, 1)
	go func() {
		got, err := c.b.Receive(ctx, c.caller, request)
		if err != nil {
			ended <- err.Error()
			return
		}
		ended <- deliveries(got)
	}()
	require.Eventually(c.t, func() bool { return c.b.Gauges().Waiting > before }, time.Minute, time.Millisecond)
	return func() string { return <-ended }
}

func TestLiteTopicsAreReceivedInOrderByTheirSubscribers(t *testing.T) {
	r := newLiteRig(t, nil)
	r.publish("a1", "b1", "a2", "c1")
	one, two := r.client("one", "a", "b"), r.client("two", "b", "d")
	first := one.expect("a1/0 a2/0 b1/0")
	r.publish("a3", "b2")
	one.expect("")
	two.expect("")
	one.ack(first, "a1", "b1")
	one.ack(first, "a1")
	two.ack(two.expect("b2/0"))
	one.expect("")

	waitsOne, waitsTwo := one.await(t.Context()), two.await(t.Context())
	r.publish("c2", "d1")
	require.Equal(t, "d1/0", waitsTwo(), "a lite topic that did not exist wakes its subscriber")
	one.ack(first, "a2")
	require.Equal(t, "a3/0", waitsOne(), "so does the acknowledgement that frees one")
	gauges := r.b.Gauges()
	require.Equal(t, [2]int{4, 4}, [2]int{gauges.LiteTopics, gauges.LiteSubscriptions})

	r.restart()
	one = r.client("one", "a", "c")
	one.expect("c1/0 c2/0") // from the index on the disk; a3 is still invisible
	r.advance(liteInvisible)
	one.expect("a3/1 c1/1 c2/1")
	require.Equal(t, []string{"a1", "a2", "a3"}, pullAll(t, r.b, "%LMQ%$T$a", 0))
}

func TestALiteReceiveKeepsItsLimitAndServesAllInTurn(t *testing.T) {
	r := newLiteRig(t, nil)
	c := r.client("one", "a", "b", "c")
	c.expect("")
	r.publish("a1", "a2", "a3", "b1", "c1")
	two := func(q *popping.Request) { q.Max = 2 }
	c.ack(c.expect("a1/0 a2/0", two))
	c.ack(c.expect("b1/0 c1/0", two))
	attempt := func(q *popping.Request) { q.Attempt = []byte("x") }
	c.expect("a3/0", attempt)
	c.expect("")
	c.ack(c.expect("a3/0", attempt))
	c.expect("", attempt)
}

func TestALiteMessageComesAgainByItself(t *testing.T) {
	r := newLiteRig(t, nil)
	c := r.client("one", "a")
	r.publish("a1")
	got := c.expect("a1/0")
	answer := c.await(t.Context())
	_, err := r.b.ChangeInvisible(t.Context(), c.caller, got["a1"], time.Millisecond)
	require.NoError(t, err)
	r.now.Add(1)
	require.Equal(t, "a1/1", answer())
}

func TestLiteAttemptsEndInDeadLetters(t *testing.T) {
	r := newLiteRig(t, nil)
	c := r.client("one", "a")
	r.publish("a1", "a2", "a3", "a4")
	c.ack(c.expect("a1/0 a2/0 a3/0 a4/0"), "a3")
	r.advance(liteInvisible)
	c.expect("a1/1 a2/1 a4/1")
	r.advance(liteInvisible)
	for _, receipt := range c.expect("a1/2 a2/2 a4/2") {
		_, err := r.b.Postpone(t.Context(), c.caller, receipt, time.Minute)
		require.NoError(t, err)
	}
	c.expect("")
	r.restart()
	r.advance(time.Minute)
	c = r.client("one", "a")
	got := c.expect("a1/2 a2/2 a4/2")
	require.NoError(t, r.b.Release(t.Context(), c.caller, got["a1"], got["a2"], got["a4"]))
	c.expect("a1/2 a2/2 a4/2")
	r.advance(liteInvisible)
	got = c.expect("a2/0 a4/0")
	require.Equal(t, []string{"a1"}, pullAll(t, r.b, message.DLQTopic("G"), 0))

	for range 2 {
		require.NoError(t, r.b.DeadLetter(t.Context(), c.caller, got["a4"]))
	}
	require.Equal(t, []string{"a1", "a4"}, pullAll(t, r.b, message.DLQTopic("G"), 0))
	r.publish("a5")
	c.ack(got, "a2")
	c.expect("a5/0")
}

func TestLiteLeasesAreRenewed(t *testing.T) {
	r := newLiteRig(t, nil)
	c := r.client("one", "a")
	r.publish("a1")
	got := c.expect("a1/0")
	renew := func() []bool {
		running, err := r.b.Renew(t.Context(), c.caller, []popping.Receipt{got["a1"]}, 2*liteInvisible)
		require.NoError(t, err)
		return running
	}
	require.Equal(t, []bool{true}, renew())
	r.advance(liteInvisible)
	c.expect("")
	_, err := r.b.ChangeInvisible(t.Context(), c.caller, got["a1"], time.Minute)
	require.NoError(t, err)
	require.Equal(t, []bool{false}, renew(), "the client has set the time")
	r.advance(time.Minute)
	c.expect("a1/1")
}

func TestLiteSubscriptionsChange(t *testing.T) {
	r := newLiteRig(t, map[string]string{lite.AttributeQuota: "2", lite.AttributeResetOnUnsubscribe: "true"})
	c := r.client("one", "a", "b")
	r.publish("a1", "b1", "c1")
	require.Equal(t, refusal.LiteQuota, refusal.Of(c.sync(lite.Add, "c")).Detail)
	require.Equal(t, refusal.LiteQuota, refusal.Of(c.sync(lite.Replace, "c", "d", "e")).Detail)
	for _, name := range []string{"", "a$b", "a b", "é", strings.Repeat("n", lite.MaxName+1)} {
		require.Equal(t, refusal.LiteName, refusal.Of(c.sync(lite.Replace, "c", name)).Detail, name)
	}
	require.NoError(t, c.sync(lite.Add, "a", "a"))
	require.NoError(t, c.sync(lite.Replace, "b", "c"))
	c.ack(c.expect("b1/0 c1/0"))
	require.NoError(t, c.sync(lite.Remove, "b"))
	c.expect("")
	require.NoError(t, c.sync(lite.Add, "b"))
	c.ack(c.expect("b1/0"))
	require.Equal(t, []string{"%LMQ%$T$b", "%LMQ%$T$c"}, r.b.LiteQueues("G"))

	answer := c.await(t.Context())
	require.NoError(t, c.sync(lite.RemoveAll))
	require.Empty(t, answer())
	require.Zero(t, r.b.Gauges().LiteSubscriptions)

	r.client("silent", "a")
	r.b.lite.Tidy(time.Now().Add(-time.Hour))
	require.Equal(t, 1, r.b.Gauges().LiteSubscriptions)
	r.b.lite.Tidy(time.Now().Add(time.Hour))
	require.Zero(t, r.b.Gauges().LiteSubscriptions)
}

func TestAnExclusiveLiteTopicHasOneSubscriber(t *testing.T) {
	r := newLiteRig(t, map[string]string{lite.AttributeModel: lite.Exclusive, lite.AttributeResetOnTakeover: "true"})
	old := r.client("old", "a", "b")
	r.publish("a1")
	old.ack(old.expect("a1/0"))
	next := r.client("next", "a")
	require.Equal(t, []string{"a"}, old.evicted)
	require.NoError(t, old.sync(lite.Replace, "a", "b"))
	require.Equal(t, []string{"a", "a"}, old.evicted, "a complete sync takes nothing back")
	r.publish("a2", "b1")
	old.expect("b1/0")
	next.expect("a1/0 a2/0")
	require.Empty(t, next.evicted)
}

func TestLiteOffsetOptions(t *testing.T) {
	r := newLiteRig(t, nil)
	r.publish("a0", "a1")
	r.advance(time.Second)
	later := r.now.Load()
	r.publish("a2", "a3")
	c := r.client("one")
	for _, step := range []struct {
		start lite.Start
		want  string
	}{
		{lite.Start{Kind: lite.Back, Value: 1}, "a3/0"},
		{lite.Start{}, ""},
		{lite.Start{Kind: lite.Back, Value: 3}, "a1/0 a2/0 a3/0"},
		{lite.Start{Kind: lite.First}, "a0/0 a1/0 a2/0 a3/0"},
		{lite.Start{Kind: lite.AtOffset, Value: 3}, "a3/0"},
		{lite.Start{Kind: lite.AtOffset, Value: 99}, ""},
		{lite.Start{Kind: lite.AtTime, Value: later}, "a2/0 a3/0"},
	} {
		request := &lite.Request{ClientID: c.id, Group: "G", Topic: "T", Names: []string{"a", "missing"}, Start: step.start}
		require.NoError(t, r.b.SyncLite(t.Context(), c.caller, request))
		c.ack(c.expect(step.want))
	}
	r.publish("a4")
	require.NoError(t, r.b.SyncLite(t.Context(), c.caller, &lite.Request{ClientID: c.id, Group: "G", Topic: "T", Names: []string{"a"}, Start: lite.Start{Kind: lite.End}}))
	r.publish("a5")
	c.expect("a5/0")
}

func TestLiteBindingsAreChecked(t *testing.T) {
	r := newLiteRig(t, map[string]string{lite.AttributeParent: "T"})
	c := r.client("one", "a")
	for name, kind := range map[string]string{"U": "LITE", "F": "FIFO"} {
		topic := entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"+message.type": kind}}
		require.NoError(t, r.b.Admin(tester).PutTopic(t.Context(), topic))
	}
	for _, bad := range []struct{ group, topic, why string }{
		{"G", "U", "is bound to topic T"}, {"other", "F", "has the type FIFO"}, {"other", "missing", "not exist"},
	} {
		require.ErrorContains(t, r.b.SyncLite(t.Context(), c.caller, &lite.Request{ClientID: c.id, Group: bad.group, Topic: bad.topic}), bad.why)
		request := c.request()
		request.Group, request.Topic = []byte(bad.group), []byte(bad.topic)
		_, err := r.b.Receive(t.Context(), c.caller, request)
		require.ErrorContains(t, err, bad.why)
	}
}

func (r liteRig) setExpiration(minutes string) {
	topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"+" + lite.AttributeExpiration: minutes}}
	require.NoError(r.t, r.b.Admin(tester).PutTopic(r.t.Context(), topic))
}

func TestIdleLiteTopicsExpire(t *testing.T) {
	r := newLiteRig(t, nil)
	left := func() int {
		require.NoError(t, r.b.lite.Expire(t.Context()))
		return r.b.Gauges().LiteTopics
	}
	r.publish("a1", "b1")
	require.NoError(t, r.sendTo("plain", "%LMQ%plain", ""))
	r.advance(10 * time.Minute)
	r.publish("b2")
	r.advance(5 * time.Minute)
	require.Equal(t, 2, left(), "without the attribute, none expires")
	r.setExpiration("10")
	r.restart()
	c := r.client("one", "a")
	got := c.expect("a1/0")
	require.Equal(t, 2, left(), "the clock is not trusted yet")
	r.advance(0)
	require.Equal(t, 1, left())
	require.Equal(t, refusal.BadReceipt, refusal.Of(r.b.Ack(t.Context(), c.caller, got["a1"])).Reason)
	r.publish("a2")
	c.expect("a2/0")

	require.NoError(t, r.b.Admin(tester).DeleteTopic(t.Context(), "T"))
	require.Zero(t, left())
	require.Equal(t, 1, r.b.store.Queues.Lights(), "other light queues stay")
}

func TestASendDuringExpiryIsKept(t *testing.T) {
	r := newLiteRig(t, nil)
	r.setExpiration("1")
	for i := range 100 {
		r.publish("a-idle")
		r.advance(time.Hour)
		var expiry sync.WaitGroup
		var err error
		expiry.Go(func() { err = r.b.lite.Expire(t.Context()) })
		body := fmt.Sprint("a", i)
		r.publish(body)
		expiry.Wait()
		require.NoError(t, err)
		require.Contains(t, pullAll(t, r.b, "%LMQ%$T$a", 0), body)
	}
	r.advance(time.Hour)
	require.NoError(t, r.b.lite.Expire(t.Context()))
	require.Zero(t, r.b.Gauges().LiteTopics)
}

func TestTheLagOfALiteConsumerIsThatOfItsLiteTopics(t *testing.T) {
	r := newLiteRig(t, nil)
	c := r.client("one", "a", "b")
	consumer := &clients.Consumer{Group: "G", Type: "CONSUME_POP", Model: clients.Clustering, Subscriptions: []clients.Subscription{{Topic: "T", Type: "TAG", Expression: "*"}}}
	require.NoError(t, r.b.Heartbeat(t.Context(), c.caller, &clients.Heartbeat{ClientID: c.id, Consumers: []*clients.Consumer{consumer}}))
	r.publish("a1", "b1", "c1", "c2")
	c.ack(c.expect("a1/0 b1/0"), "a1")
	r.publish("a2", "b2")
	g := r.b.Sampler.Count(t.Context()).Group("G")
	require.EqualValues(t, 3, g.Lag)
	require.Len(t, g.Topics, 1)
	require.Equal(t, []any{"T", int64(3), int64(2)}, []any{g.Topics[0].Topic, g.Topics[0].Lag, g.Topics[0].Out})
}

func (*liteClient) ConsumersChanged(string) {}
