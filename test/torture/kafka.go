package torture

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/usecases/manage"
	wire "github.com/metaqio/metaq/message"
)

// Kafka's protocol, by franz-go.

const (
	kafkaPort = "9092"
	// deliveryTime ends the retries of a send. The client goes on if it cannot know the outcome, so it is closed after twice that time.
	deliveryTime = 20 * time.Second
	sessionTime  = 10 * time.Second
)

func init() {
	register(feature{name: "Kafka send", kafka: true, produce: sendKafka, check: checkSendOrder})
	register(feature{name: "Kafka group", kafka: true, group: groupKind{ordered: true, unlocked: true, resets: true}, consume: consumeKafka, check: checkPolls})
}

// kafkaClient is a producer or a member.
type kafkaClient struct {
	*kgo.Client
	stop       context.CancelFunc
	unanswered atomic.Int64 // Produce requests

	mu     sync.Mutex       // guards the following
	latest map[int32]*event // the last acknowledged send or the last delivery, by partition
	queues map[int32]place  // by partition, as of the time below
	listed time.Duration
	stale  bool // a partition's queue was not known
}

func (a *actor) newKafkaClient(options func(*kafkaClient) []kgo.Opt) *kafkaClient {
	mechanism := plain.Auth{User: a.user, Pass: a.secret}.AsMechanism()
	if a.oneIn(4) {
		mechanism = scram.Auth{User: a.user, Pass: a.secret}.AsSha256Mechanism()
	}
	life, stop := context.WithCancel(a.ctx)
	k := &kafkaClient{stop: stop, latest: map[int32]*event{}}
	k.Client = must(kgo.NewClient(append(options(k),
		kgo.WithContext(life), kgo.SeedBrokers(nodeAlias+"1", nodeAlias+"2", nodeAlias+"3"), kgo.Dialer(a.dialKafka), kgo.SASL(mechanism),
		kgo.ClientID(strings.ReplaceAll(a.name, " ", "-")), kgo.MetadataMaxAge(routeAge/4), kgo.MetadataMinAge(time.Second),
	)...))
	return k
}

// removedDialTime bounds the wait for a node that has left the cluster. franz-go asks each broker that it knows several times, and must find a
// present one within routeAge.
const removedDialTime = time.Second

func (a *actor) dialKafka(ctx context.Context, network, address string) (net.Conn, error) {
	if strings.HasPrefix(address, nodeAlias) {
		host, _, _ := net.SplitHostPort(a.anyNode()) // the environment has made it
		address = net.JoinHostPort(host, kafkaPort)
	}
	limit := callTime
	host, _, _ := net.SplitHostPort(address) // a wrong address fails below
	if !slices.ContainsFunc(a.servers(), func(node string) bool { return strings.HasPrefix(node, host+":") }) {
		limit = removedDialTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return a.dial(ctx, network, address)
}

// closeKafka gives a member some time to leave its group.
func (a *actor) closeKafka() {
	if k := a.kafka; k != nil {
		defer time.AfterFunc(callTime, k.stop).Stop()
		k.CloseAllowingRebalance()
		k.stop()
		a.kafka = nil
	}
}

// listQueues asks an administrator for the queues of the partitions, if one was missing.
func (a *actor) listQueues(k *kafkaClient) {
	k.mu.Lock()
	stale := k.stale
	k.mu.Unlock()
	var t manage.Topic
	began := a.now()
	if !stale || a.administer(http.MethodGet, a.topic.path(), nil, &t) != nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.queues, k.listed, k.stale = map[int32]place{}, began, false
	for _, q := range t.Queues {
		if q.Partition != nil {
			k.queues[*q.Partition] = place{shard: q.Shard, queue: int(q.Queue)}
		}
	}
}

// placeOf returns the place of a record that was stored or fetched after a time, if that is certain: after the removal of a shard, its
// numbers may name other queues.
func (a *actor) placeOf(k *kafkaClient, r *kgo.Record, since time.Duration) place {
	k.mu.Lock()
	defer k.mu.Unlock()
	at, known := k.queues[r.Partition]
	var outdated, doubtful bool
	a.locked(func() {
		outdated, doubtful = a.disturbed(k.listed, forever, removesShard), a.disturbed(since, forever, removesShard)
	})
	if !known || outdated || doubtful {
		k.stale = k.stale || !doubtful
		return place{}
	}
	at.offset = r.Offset
	return at
}

// link notes the offset of an event, and the client's previous event in the partition. A nil event begins the partition anew.
func (a *actor) link(k *kafkaClient, r *kgo.Record, e *event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e != nil {
		a.locked(func() { e.step = &step{offset: r.Offset, partition: r.Partition, previous: k.latest[r.Partition]} })
	}
	k.latest[r.Partition] = e
}

// sendKafka sends a burst with the idempotent producer. The short pauses put several batches of a partition in flight.
func sendKafka(a *actor) {
	const shortBurst, longBurst = 3, 20
	if a.kafka == nil {
		a.kafka = a.newKafkaClient(func(k *kafkaClient) []kgo.Opt {
			return []kgo.Opt{
				kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(deliveryTime), kgo.ProduceRequestTimeout(callTime / 2), kgo.RequestTimeoutOverhead(callTime / 2),
				kgo.ProducerBatchCompression(pick(a.random, kgo.NoCompression(), kgo.SnappyCompression())), kgo.WithHooks(k),
				kgo.ProducerBatchMaxBytes(maxMessageBytes),
			}
		})
	}
	k, count := a.kafka, shortBurst
	if a.oneIn(12) {
		count = longBurst
	}
	a.listQueues(k)
	unanswered := k.unanswered.Load()
	var answered sync.WaitGroup
	for range count {
		m := a.newKeyedMessage(false)
		a.locked(func() { m.numbered = true })
		e := a.begin(a.event(sent, m, "Kafka"))
		answered.Add(1)
		k.Produce(a.ctx, m.forKafka(), func(r *kgo.Record, err error) {
			defer answered.Done()
			if err != nil {
				a.finish(e, a.kafkaFailure(e, err, k.unanswered.Load() == unanswered))
				return
			}
			a.link(k, r, e)
			a.finish(e, result{outcome: succeeded, place: a.placeOf(k, r, e.start)})
		})
		period.Sleep(a.ctx, a.upTo(4*time.Millisecond))
	}
	ctx, cancel := context.WithTimeout(a.ctx, 2*deliveryTime)
	defer cancel()
	if k.Flush(ctx) != nil {
		a.closeKafka()
	}
	answered.Wait()
}

func (m *message) forKafka() *kgo.Record {
	headers := []kgo.RecordHeader{{Key: wire.PropertyTags, Value: []byte(m.tag)}}
	for name, value := range m.properties() {
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return &kgo.Record{Topic: m.topic.name, Key: []byte(m.key), Value: m.body(), Headers: headers}
}

func kafkaPadding(r *kgo.Record) string {
	for _, header := range r.Headers {
		if header.Key == paddingProperty {
			return string(header.Value)
		}
	}
	return ""
}

// OnBrokerE2E implements [kgo.HookBrokerE2E].
func (k *kafkaClient) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key == kmsg.Produce.Int16() && e2e.Err() != nil {
		k.unanswered.Add(1)
	}
}

// kafkaFailure judges the error of a send, which is that of its last attempt. The client ends its retries only if no answer has left a doubt,
// but a final error may follow such an answer.
func (a *actor) kafkaFailure(e *event, err error, allAnswered bool) result {
	_, coded := errors.AsType[*kerr.Error](err)
	var disturbed bool
	a.locked(func() { disturbed = a.disturbed(e.start-reactionTime, forever, isOutage) })
	retried := kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicID) // final if Metadata shows another ID
	if allAnswered && (errors.Is(err, kgo.ErrRecordTimeout) || retried || coded && !disturbed) {
		return result{outcome: refused, err: err}
	}
	return result{outcome: unknown, err: err}
}

// consumeKafka commits after it has handled a poll. The seed chooses the group protocol, the assignor, and whether members are static.
func consumeKafka(ctx context.Context, a *actor) error {
	joined := a.now()
	a.kafka = a.newKafkaClient(func(k *kafkaClient) []kgo.Opt {
		balancers := []kgo.GroupBalancer{kgo.CooperativeStickyBalancer(), kgo.RangeBalancer()}
		options := []kgo.Opt{
			kgo.ConsumerGroup(a.group.name), kgo.ConsumeTopics(a.topic.name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.Balancers(balancers[a.options.Seed/2%2]), kgo.SessionTimeout(sessionTime), kgo.RebalanceTimeout(3 * sessionTime),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(k.forget), kgo.OnPartitionsLost(k.forget),
		}
		if a.options.Seed/4%2 == 1 { // while a node of the last release runs, the client falls back to the classic protocol
			options = append(options, kgo.ServerSideBalancer())
		}
		if a.options.Seed%3 == 0 {
			options = append(options, kgo.InstanceID(a.name))
		}
		return options
	})
	for k := a.kafka; ctx.Err() == nil && !a.hasLostItsCommit(joined); k.AllowRebalance() {
		a.listQueues(k)
		poll, cancel := context.WithTimeout(ctx, pollTime)
		fetches := k.PollRecords(poll, 4*popBatch)
		cancel()
		fetches.EachError(func(_ string, partition int32, err error) { // the client goes on by itself
			if poll.Err() == nil || !errors.Is(err, poll.Err()) {
				a.log("%s is told for partition %d: %v", a.name, partition, err)
			}
		})
		for _, r := range fetches.Records() {
			e := a.delivery(arrival{body: r.Value, padding: kafkaPadding(r), place: a.placeOf(k, r, joined), attempt: 1, requested: a.now()})
			a.link(k, r, e)
			if e != nil {
				_ = a.handle(ctx, e.message, false) // it does not fail
			}
		}
		err := a.commit(k.CommitUncommittedOffsets) // the next poll repeats it
		if errors.Is(err, kerr.UnknownTopicID) {    // a node that was cut off has named an earlier topic, and franz-go never takes a new ID
			k.AllowRebalance()
			return err
		}
	}
	return nil
}

// hasLostItsCommit reports whether a member has to restart, because an announced loss may have taken its last commit. franz-go commits
// a position only once, so the group would keep its lag until the partition gets another message.
func (a *actor) hasLostItsCommit(joined time.Duration) (lost bool) {
	const audits = 6
	if a.group.lagging.Load() >= audits {
		a.locked(func() { lost = a.disturbed(joined, forever, func(e *event) bool { return e.kind == loss }) })
	}
	return lost
}

// forget ends the assignment of some partitions.
func (k *kafkaClient) forget(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, partitions := range topics {
		for _, p := range partitions {
			delete(k.latest, p)
		}
	}
}
