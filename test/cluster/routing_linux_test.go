package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

const routedSource = "orders"

// order is a message whose fields follow from its body: the protocol, the customer and a number, joined by slashes.
type order string

func (o order) customer() string { return string(o[:strings.LastIndex(string(o), "/")]) }
func (o order) hash() uint32     { return crc32.ChecksumIEEE([]byte(o)) }
func (o order) region() string   { return []string{"eu", "us"}[o.hash()/3%2] }
func (o order) tag() string {
	return []string{"order.created", "order.paid", "payment.failed"}[o.hash()%3]
}

func (o order) properties() map[string]string {
	return map[string]string{"customer": o.customer(), "region": o.region()}
}

// orderBindings are named after their indexes. The last one is made under load.
var orderBindings = []string{
	"orders all", "orders paid --tags order.paid", "orders eu --sql region='eu'", "orders exchange:events --pattern order.*",
	"exchange:events created --pattern #.created", "exchange:events all --pattern #", "exchange:events exchange:regions --pattern #",
	"exchange:regions us --header region=us", "paid paid-eu --sql region='eu'", "orders failed --tags payment.failed --since earliest",
}

var orderDestinations = map[string]func(order) bool{
	"all":     func(order) bool { return true },
	"paid":    func(o order) bool { return o.tag() == "order.paid" },
	"eu":      func(o order) bool { return o.region() == "eu" },
	"created": func(o order) bool { return o.tag() == "order.created" },
	"us":      func(o order) bool { return o.tag() != "payment.failed" && o.region() == "us" },
	"paid-eu": func(o order) bool { return o.tag() == "order.paid" && o.region() == "eu" },
	"failed":  func(o order) bool { return o.tag() == "payment.failed" },
}

// orderLoad sends the orders of each customer one after the other, each with a single attempt.
type orderLoad struct {
	group
	t        *testing.T
	producer *client.Producer
	grpc     []v2.MessagingServiceClient
	running  sync.WaitGroup
	kafka    sync.RWMutex // excludes restarts, which change the Kafka address of a node

	mu    sync.Mutex // guards the following
	acked map[string][]order
}

func (l *orderLoad) senders() map[string]func(context.Context, order, int) error {
	return map[string]func(context.Context, order, int) error{"classic": l.sendClassic, "grpc": l.sendGRPC, "http": l.sendHTTP, "kafka": l.sendKafka}
}

func (l *orderLoad) sendClassic(ctx context.Context, o order, _ int) error {
	_, err := l.producer.Send(ctx, &client.Message{Topic: routedSource, Body: []byte(o), Tag: o.tag(), OrderKey: o.customer(), Properties: o.properties()})
	return err
}

func (l *orderLoad) sendGRPC(ctx context.Context, o order, node int) error {
	system := &v2.SystemProperties{MessageId: string(o), Tag: new(o.tag()), MessageGroup: new(o.customer()), MessageType: v2.MessageType_FIFO}
	m := &v2.Message{Topic: &v2.Resource{Name: routedSource}, SystemProperties: system, UserProperties: o.properties(), Body: []byte(o)}
	answer, err := l.grpc[node].SendMessage(metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", "orders"), &v2.SendMessageRequest{Messages: []*v2.Message{m}})
	return cmp.Or(err, errorUnless(answer.GetStatus().GetCode() == v2.Code_OK, answer.GetStatus().GetMessage()))
}

func (l *orderLoad) sendHTTP(ctx context.Context, o order, node int) error {
	var page manage.Page[messaging.Outcome]
	m := messaging.Outgoing{Body: new(string(o)), Tag: o.tag(), OrderKey: o.customer(), Properties: o.properties()}
	if err := l.group[node].api().Do(ctx, http.MethodPost, "/topics/"+routedSource+"/batch", map[string]any{"messages": []any{m}}, &page); err != nil {
		return err
	}
	return errorUnless(page.Items[0].Sent != nil, fmt.Sprint(page.Items[0].Problem))
}

// sendKafka keeps each customer in one of the first partitions, as a producer with a partitioner of its own does.
func (l *orderLoad) sendKafka(ctx context.Context, o order, node int) error {
	partition := int(order(o.customer()).hash() % 4)
	l.kafka.RLock()
	c, err := l.group[node].dialLeader(routedSource, partition)
	l.kafka.RUnlock()
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	b := kafkatest.Values(string(o))
	b.Records[0].Headers = []kmsg.Header{{Key: "TAGS", Value: []byte(o.tag())}, {Key: "customer", Value: []byte(o.customer())}, {Key: "region", Value: []byte(o.region())}}
	_, err = kafkatest.Store(c, kafkatest.Produce(routedSource, int32(partition), b.Bytes()))
	return err
}

func startOrders(t *testing.T, g group) (l *orderLoad, stop func()) {
	c, err := client.New(g.addresses())
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	l = &orderLoad{group: g, t: t, acked: map[string][]order{}}
	l.producer, err = c.Producer(client.Retries(0))
	require.NoError(t, err)
	for _, n := range g {
		conn, err := grpc.NewClient("passthrough:///"+n.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		l.grpc = append(l.grpc, v2.NewMessagingServiceClient(conn))
	}
	ctx, cancel := context.WithCancel(t.Context())
	for protocol, send := range l.senders() {
		for sender := range len(g) {
			l.running.Go(func() {
				for i, tick := 0, time.Tick(20*time.Millisecond); ctx.Err() == nil; i++ {
					<-tick
					if o := order(fmt.Sprintf("%s/%d-%d/%d", protocol, sender, i%8, i)); send(ctx, o, sender) == nil {
						l.mu.Lock()
						l.acked[protocol] = append(l.acked[protocol], o)
						l.mu.Unlock()
					}
				}
			})
		}
	}
	stop = func() { cancel(); l.running.Wait() }
	t.Cleanup(stop)
	return l, stop
}

// awaitProgress waits for further acknowledgements by each protocol.
func (l *orderLoad) awaitProgress() {
	count := func(protocol string) int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.acked[protocol])
	}
	before := map[string]int{}
	for protocol := range l.senders() {
		before[protocol] = count(protocol)
	}
	for protocol, was := range before {
		eventually(l.t, func() error { return errorUnless(count(protocol) >= was+20, "no orders are acknowledged by "+protocol) })
	}
}

// consumeInOrder returns each customer's orders in a topic as an ordered consumer gets them.
func (l *orderLoad) consumeInOrder(topic string) map[string][]order {
	var mu sync.Mutex
	unseen, byCustomer := l.group[0].read(topic), map[string][]order{}
	c, err := client.New(l.addresses())
	require.NoError(l.t, err)
	defer c.Close()
	consumer, err := c.Consumer("reader-"+topic, func(_ context.Context, d *client.Delivery) error {
		mu.Lock()
		defer mu.Unlock()
		if at, o := (place{queue{d.Broker, d.Queue.ID}, d.Offset}), order(d.Body); unseen[at] != "" {
			byCustomer[o.customer()] = append(byCustomer[o.customer()], o)
			delete(unseen, at)
		}
		return nil
	}, client.Subscribe(topic, "*"), client.Ordered(), client.FromFirst())
	require.NoError(l.t, err)
	defer consumer.Close()
	eventually(l.t, func() error {
		mu.Lock()
		defer mu.Unlock()
		return errorUnless(len(unseen) == 0, fmt.Sprint(len(unseen), " messages are not consumed from ", topic))
	})
	return byCustomer
}

func (n *node) awaitForwarded(binding string) {
	eventually(n.t, func() error {
		var b routing.Binding
		err := n.api().Do(n.t.Context(), http.MethodGet, "/bindings/"+binding, nil, &b)
		return errors.Join(err, errorUnless(b.State == routing.Active && b.Lag+b.Lost == 0 && b.Missing == nil, fmt.Sprintf("%+v", b)))
	})
}

func (n *node) awaitResized(topic string) {
	eventually(n.t, func() error {
		var t manage.Topic
		return errors.Join(n.api().Do(n.t.Context(), http.MethodGet, "/topics/"+topic, nil, &t), errorUnless(t.Resize == nil, topic+" is being resized"))
	})
}

func TestBindingsCopyEachMessageOnceAndInOrderThroughKillsAndResizes(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	t.Parallel()
	failovers, err := strconv.Atoi(os.Getenv("METAQ_FAILOVERS"))
	require.NoError(t, err)
	kills := 2 * failovers
	g := group{newNode(t).withKafka(), newNode(t).withKafka(), newNode(t).withKafka()}.form(3)
	n := g[0]
	for _, topic := range append(slices.Collect(maps.Keys(orderDestinations)), routedSource) {
		n.awaitAnswer("created", "topic", "create", topic, "--queues=2", "--attribute=order.property=customer")
	}
	n.must("route", "exchange", "create", "events", "--type=topic")
	n.must("route", "exchange", "create", "regions", "--type=headers")
	bind := func(i int) {
		n.awaitAnswer("leads from", strings.Fields(fmt.Sprintf("route bind %s --name b%d", orderBindings[i], i))...)
	}
	last := len(orderBindings) - 1
	for i := range last {
		bind(i)
	}

	l, stop := startOrders(t, g)
	resizes := map[string]manage.ResizeRequest{routedSource: {Queues: 3}, "all": {Queues: 5}, "paid": {Queues: 3}, "eu": {Shards: 2}}
	for kill := range kills {
		l.awaitProgress()
		switch kill {
		case 0:
			n.do(http.MethodPatch, "/bindings/b2", routing.BindingChange{Paused: new(true)}, nil)
		case 1:
			for topic, r := range resizes {
				r.KeepOrder = true
				n.do(http.MethodPost, "/topics/"+topic+"/resize", r, nil)
			}
		}
		if kill == kills/2 {
			bind(last)
			n.do(http.MethodPatch, "/bindings/b2", routing.BindingChange{Paused: new(false)}, nil)
		}
		victim := g.at(n.awaitLeaders()[kill%3].Leader)
		victim.kill()
		l.awaitProgress()
		l.kafka.Lock()
		victim.start(g.join())
		l.kafka.Unlock()
		g.awaitWhole()
	}
	for topic := range resizes {
		n.awaitResized(topic)
	}
	l.awaitProgress()
	stop()
	for i := range orderBindings {
		n.awaitForwarded(fmt.Sprint("b", i))
	}

	source, stored, copies := l.consumeInOrder(routedSource), map[order]bool{}, 0
	for _, o := range slices.Concat(slices.Collect(maps.Values(source))...) {
		stored[o] = true
	}
	for protocol, acked := range l.acked {
		require.Empty(t, slices.DeleteFunc(slices.Clone(acked), func(o order) bool { return stored[o] }), "acknowledged and lost")
		t.Log(protocol, len(acked))
	}
	for topic, matches := range orderDestinations {
		got := l.consumeInOrder(topic)
		for customer, orders := range source {
			want := slices.DeleteFunc(slices.Clone(orders), func(o order) bool { return !matches(o) })
			require.Equal(t, fmt.Sprint(want), fmt.Sprint(got[customer]), topic)
			copies += len(want)
			delete(got, customer)
		}
		require.Empty(t, got, topic)
	}
	t.Logf("%d kills, %d orders, %d copies", kills, len(stored), copies)
}

// hasMajorityWithout reports whether a shard can have a leader while some nodes are down.
func hasMajorityWithout(s *health.ShardStatus, down group) bool {
	voters := slices.DeleteFunc(slices.Clone(s.Nodes), func(n health.NodeStatus) bool { return n.Spare })
	running := slices.DeleteFunc(slices.Clone(voters), func(n health.NodeStatus) bool { return strings.Contains(down.addresses()+";", n.Address+";") })
	return 2*len(running) > len(voters)
}

// splitShards finds two nodes without which one shard is down, while the control shard and a further one work.
func (g group) splitShards() (down group, lost, working string) {
	shards := g.awaitBalance()
	for i, first := range g {
		for _, second := range g[:i] {
			down = group{first, second}
			works := func(s health.ShardStatus) bool { return hasMajorityWithout(&s, down) }
			k, m := slices.IndexFunc(shards, func(s health.ShardStatus) bool { return !works(s) }), slices.IndexFunc(shards[1:], works)
			if k > 0 && m >= 0 && works(shards[0]) {
				return down, shards[k].Name, shards[m+1].Name
			}
		}
	}
	g[0].t.Fatalf("no two nodes stop only some shards: %+v", shards)
	return nil, "", ""
}

func TestAShardThatIsDownDelaysOnlyItsOwnCopies(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	t.Parallel()
	g := append(newGroup(t), newNode(t), newNode(t)).form(5)
	down, lost, working := g.splitShards()
	n := g.without(down[0]).without(down[1])[0]
	for topic, shard := range map[string]string{routedSource: working, "near": working, "far": lost} {
		n.awaitAnswer("created", "topic", "create", topic, "--queues=1", "--broker="+shard)
	}
	for _, topic := range []string{"near", "far"} {
		n.awaitAnswer("leads from", "route", "bind", routedSource, topic, "--name="+topic)
	}
	down[0].kill()
	down[1].kill()
	for i := range 20 {
		n.awaitAnswer("SUCCESS", "message", "send", "--topic="+routedSource, fmt.Sprint("--body=", i))
	}
	n.awaitForwarded("near")
	want := n.read(routedSource)
	require.Equal(t, want, n.read("near"))
	n.awaitAnswer("waiting", "route", "show", "far")
	require.EqualValues(t, len(want), n.lagOf("far"))

	down[0].start(g.join())
	n.awaitForwarded("far")
	got := n.read("far")
	require.Len(t, got, len(want))
	for at, body := range want {
		require.Equal(t, body, got[place{queue{lost, 0}, at.offset}])
	}
}
