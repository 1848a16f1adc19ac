package bench

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"
)

// drainPollTimeout is the long-poll time of a run that stops at the end of its queues. It is the minimum that Apache's proxy accepts.
const drainPollTimeout = 5 * time.Second

// A grpcConsumer is one gRPC connection that receives, with one call at a time for each broker. A message counts when it is acknowledged.
type grpcConsumer struct {
	link      *grpcLink
	topic     *v2.Resource
	receiving context.Context
	stop      context.CancelFunc
	acks      chan []taken

	mu sync.Mutex // guards the following
	receiveCounts
	broken error
}

// taken is a message that is not acknowledged yet.
type taken struct {
	entry   *v2.AckMessageEntry
	size    int64
	foreign bool // it does not count towards the goal
}

var everything = &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}

func newGRPCConsumers(ctx context.Context, o ConsumeOptions) (consumers []receiver, _ error) {
	if o.ends() {
		o.Hold = min(o.Hold, drainPollTimeout)
	}
	topic := &v2.Resource{Name: o.Target.Topic}
	for i := range o.Connections {
		link, err := newGRPCLink(ctx, &o.Target, i, &v2.Settings{
			ClientType: v2.ClientType_SIMPLE_CONSUMER.Enum(),
			PubSub: &v2.Settings_Subscription{Subscription: &v2.Subscription{
				Group: &v2.Resource{Name: o.Group}, Subscriptions: []*v2.SubscriptionEntry{{Topic: topic, Expression: everything}},
				LongPollingTimeout: durationpb.New(o.Hold),
			}},
		})
		if err != nil {
			closeConsumers(consumers)
			return nil, err
		}
		cs := &grpcConsumer{link: link, topic: topic, receiveCounts: newReceiveCounts(o), acks: make(chan []taken, o.AcksInFlight)}
		cs.receiving, cs.stop = context.WithCancel(link.life)
		consumers = append(consumers, cs)
	}
	return consumers, nil
}

func (cs *grpcConsumer) join(c *course, g *goal, i int) {
	cs.course, cs.goal, cs.tally = c, g, &c.tallies[i]
}

func (cs *grpcConsumer) interrupt() { cs.stop() }

func (cs *grpcConsumer) close() {
	cs.stop()
	cs.link.close()
}

func (cs *grpcConsumer) run() error {
	end := time.AfterFunc(time.Until(cs.at(cs.end)), cs.stop)
	defer end.Stop()
	var receivers, acknowledgers sync.WaitGroup
	for range cs.o.AcksInFlight {
		acknowledgers.Go(cs.acknowledge)
	}
	for _, b := range cs.o.Target.Brokers {
		receivers.Go(func() { cs.receiveFrom(b.Name) })
	}
	cs.goal.begun()
	receivers.Wait()
	close(cs.acks)
	acknowledgers.Wait()
	return cs.broken
}

// receiveFrom receives from a broker until the run ends, or the server refuses for another reason than load.
func (cs *grpcConsumer) receiveFrom(broker string) {
	request := &v2.ReceiveMessageRequest{
		Group: cs.link.group, MessageQueue: &v2.MessageQueue{Topic: cs.topic, Id: -1, Broker: &v2.Broker{Name: broker}}, FilterExpression: everything,
		BatchSize: int32(cs.o.Batch), InvisibleDuration: durationpb.New(popTime * time.Millisecond), LongPollingTimeout: durationpb.New(cs.o.Hold),
	}
	if n, _ := cs.o.backlog(); cs.o.ends() && n == 0 {
		return
	}
	for cs.receiving.Err() == nil {
		began := cs.now()
		messages, err := cs.receive(request)
		for part := range slices.Chunk(messages, cs.o.AckBatch) {
			cs.acks <- part
		}
		refused, _ := errors.AsType[statusError](err)
		switch code := refused.status.GetCode(); {
		case err == nil || cs.receiving.Err() != nil:
		case code == v2.Code_MESSAGE_NOT_FOUND:
			if cs.o.ends() && cs.now()-began > int64(cs.o.Hold/2) { // an early empty answer can mean that other consumers had the queues
				return
			}
		case code == v2.Code_TOO_MANY_REQUESTS:
			sleep(busyPause, cs.receiving.Done())
		default:
			cs.refused(err)
			return
		}
	}
}

// receive makes one call, and checks its messages.
func (cs *grpcConsumer) receive(request *v2.ReceiveMessageRequest) (messages []taken, err error) {
	ctx, cancel := context.WithTimeout(cs.receiving, cs.o.Hold+callTime)
	defer cancel()
	stream, err := cs.link.ReceiveMessage(ctx, request)
	if err != nil {
		return nil, err
	}
	var status, frame *v2.ReceiveMessageResponse
	for frame, err = stream.Recv(); err == nil; frame, err = stream.Recv() {
		if frame.GetStatus() != nil {
			status = frame
		} else if m := frame.GetMessage(); m != nil {
			messages = append(messages, cs.check(m, len(messages) == 0))
		}
	}
	if errors.Is(err, io.EOF) {
		err = outcome(status, nil)
	}
	return messages, err
}

// check looks at a message, which may be the first of its answer.
func (cs *grpcConsumer) check(message *v2.Message, first bool) taken {
	now, s := cs.now(), message.GetSystemProperties()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if first {
		cs.found++
	}
	if message.GetTopic().GetName() != cs.topic.GetName() {
		cs.checks.misrouted++
	}
	foreignBefore := cs.checks.foreign
	if m, known := cs.checks.checkBody(message.GetBody()); known {
		cs.checks.checkSpread(&m)
		if cs.o.Live && cs.measured(now) {
			cs.latency.add(max(0, cs.wall+now-m.time), 1)
		}
	}
	return taken{
		entry: &v2.AckMessageEntry{MessageId: s.GetMessageId(), ReceiptHandle: s.GetReceiptHandle()},
		size:  int64(len(message.GetBody())), foreign: cs.o.Run != 0 && cs.checks.foreign > foreignBefore,
	}
}

// acknowledge makes one call at a time for the messages that were received.
func (cs *grpcConsumer) acknowledge() {
	request := &v2.AckMessageRequest{Group: cs.link.group, Topic: cs.topic}
	for messages := range cs.acks {
		var bytes, own int64
		request.Entries = request.GetEntries()[:0]
		for _, m := range messages {
			request.Entries, bytes = append(request.Entries, m.entry), bytes+m.size
			if !m.foreign {
				own++
			}
		}
		ctx, cancel := context.WithTimeout(cs.link.life, callTime)
		err := outcome(cs.link.AckMessage(ctx, request))
		cancel()
		if err != nil {
			cs.refused(err)
			continue
		}
		cs.mu.Lock()
		now := cs.now()
		cs.consumed(int64(len(messages)), now)
		cs.tally.bytes.Add(bytes)
		if cs.measured(now) {
			cs.bytes += bytes
		}
		cs.mu.Unlock()
		cs.goal.count(own)
	}
}

func (cs *grpcConsumer) refused(err error) {
	code, remark, fatal := classify(err)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.fail(code, remark)
	if fatal {
		cs.broken = err
	}
}
