package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

const (
	fifoGroups, fifoMessages = 50, 6 // message groups, and messages in each
	poisonedGroup, poisonAt  = 7, 2
)

// fifoClient is a gRPC client of the topic T with a connection of its own.
type fifoClient struct {
	v2.MessagingServiceClient
	ctx   context.Context
	close func() error
}

func dialFIFO(ctx context.Context, m *member) (*fifoClient, error) {
	conn, err := grpc.NewClient("passthrough:///"+m.addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	ctx = metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", fmt.Sprint("fifo@", rand.Int()), "x-mq-language", "JAVA")
	return &fifoClient{v2.NewMessagingServiceClient(conn), ctx, conn.Close}, err
}

var errLeaseOver = errors.New("the lease is over")

func statusError(s *v2.Status, err error) error {
	switch {
	case s.GetCode() == v2.Code_INVALID_RECEIPT_HANDLE:
		return errLeaseOver
	case err == nil && s.GetCode() != v2.Code_OK:
		return errors.New(s.String())
	}
	return err
}

func (c *fifoClient) receive(group, topic string, r *v2.ReceiveMessageRequest) (messages []*v2.Message, err error) {
	r.Group, r.MessageQueue = &v2.Resource{Name: group}, &v2.MessageQueue{Topic: &v2.Resource{Name: topic}}
	stream, err := c.ReceiveMessage(c.ctx, r)
	var status *v2.Status
	for err == nil {
		var frame *v2.ReceiveMessageResponse
		if frame, err = stream.Recv(); frame.GetMessage() != nil {
			messages = append(messages, frame.GetMessage())
		} else if frame.GetStatus() != nil {
			status = frame.GetStatus()
		}
	}
	if errors.Is(err, io.EOF) {
		err = statusError(status, nil)
	}
	return messages, err
}

func (c *fifoClient) ack(m *v2.Message) error {
	entry := &v2.AckMessageEntry{ReceiptHandle: m.GetSystemProperties().GetReceiptHandle()}
	a, err := c.AckMessage(c.ctx, &v2.AckMessageRequest{Group: &v2.Resource{Name: "G"}, Topic: m.GetTopic(), Entries: []*v2.AckMessageEntry{entry}})
	return statusError(a.GetStatus(), err)
}

func (c *fifoClient) fail(m *v2.Message, pause time.Duration) error {
	a, err := c.ChangeInvisibleDuration(c.ctx, &v2.ChangeInvisibleDurationRequest{
		Group: &v2.Resource{Name: "G"}, Topic: m.GetTopic(), ReceiptHandle: m.GetSystemProperties().GetReceiptHandle(), InvisibleDuration: durationpb.New(pause),
	})
	return statusError(a.GetStatus(), err)
}

// fifoLedger is what the consumers of the group G have done.
type fifoLedger struct {
	mu               sync.Mutex
	seen             [fifoGroups]int // messages of each message group that were processed, or failed
	acked            [fifoGroups]int
	poison           *v2.Message   // as it was delivered last
	pause            time.Duration // after it fails
	invisible        time.Duration
	kills, processed int
	halfway, resumed chan struct{} // the consumers hold their messages from the one to the other
	problems         []string
}

func (l *fifoLedger) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// consume is a consumer process. It ends when it is killed, or at the first error.
func (l *fifoLedger) consume(c *fifoClient) {
	for {
		var acked [fifoGroups]int
		var invisible time.Duration
		l.locked(func() { acked, invisible = l.acked, l.invisible })
		r := &v2.ReceiveMessageRequest{BatchSize: 1 + rand.Int32N(8), InvisibleDuration: durationpb.New(invisible), AttemptId: new(fmt.Sprint(rand.Int()))}
		messages, err := c.receive("G", "T", r)
		if err != nil {
			return
		}
		failed := false
		for _, m := range messages {
			var group, n int
			fmt.Sscan(string(m.GetBody()), &group, &n)
			if group == poisonedGroup && failed {
				continue
			}
			killed, pause := rand.IntN(25) == 0, time.Duration(0)
			l.locked(func() {
				if n > l.seen[group] || n < acked[group] || group == poisonedGroup && n > poisonAt && l.pause > 0 {
					l.problems = append(l.problems, fmt.Sprintf("message %d of group %d came after %d were seen and %d acknowledged", n, group, l.seen[group], acked[group]))
				}
				if killed {
					l.kills++
					return
				}
				if l.processed++; l.processed == fifoGroups*fifoMessages/2 {
					close(l.halfway)
				}
				l.seen[group] = max(l.seen[group], n+1)
				if group == poisonedGroup && n == poisonAt {
					l.poison, pause, failed = m, l.pause, true
				}
			})
			l.pauseHalfway(c.ctx)
			if killed {
				return
			}
			if group == poisonedGroup && failed {
				err = c.fail(m, pause)
			} else if err = c.ack(m); err == nil {
				l.locked(func() { l.acked[group] = max(l.acked[group], n+1) })
			}
			if errors.Is(err, errLeaseOver) { // the machine may be too slow for such a lease
				l.locked(func() { l.invisible = min(max(l.invisible, 2*invisible), 10*time.Second) })
			}
			if err != nil {
				return
			}
		}
	}
}

func (l *fifoLedger) pauseHalfway(ctx context.Context) {
	select {
	case <-l.halfway:
		select {
		case <-l.resumed:
		case <-ctx.Done():
		}
	default:
	}
}

// restartConsumers runs one consumer after the other, each at a random node.
func (l *fifoLedger) restartConsumers(ctx context.Context, nodes func() []*member) {
	for ctx.Err() == nil {
		running := nodes()
		if c, err := dialFIFO(ctx, running[rand.IntN(len(running))]); err == nil {
			l.consume(c)
			c.close()
		}
	}
}

// await waits until so many message groups have been processed to their end.
func (l *fifoLedger) await(t *testing.T, groups int, meanwhile func()) {
	t.Helper()
	until(t, func() (err error) {
		meanwhile()
		l.locked(func() {
			require.Empty(t, l.problems)
			finished := 0
			for _, n := range l.seen {
				finished += n / fifoMessages
			}
			err = unless(finished >= groups, l.seen)
		})
		return err
	})
}

func TestMessageGroupsKeepTheirOrderWhileConsumersAndALeaderFail(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	all[0].does(t, protocol.ReqUpdateAndCreateTopic, "", topicFields("T", "2", "")...)
	for _, group := range []string{"G", "H"} {
		apiUser{t: t}.do(all[0], "POST /groups", map[string]any{"name": group, "orderly": true}, nil)
	}
	everywhere(t, all, func(b *broker.Broker) bool { g, _ := b.Group("H"); return g.Orderly })
	var clients []*fifoClient
	for _, m := range all {
		c, err := dialFIFO(t.Context(), m)
		require.NoError(t, err)
		defer c.close()
		clients = append(clients, c)
	}
	for i := range fifoGroups * fifoMessages {
		body := fmt.Sprint(i%fifoGroups, i/fifoGroups)
		system := &v2.SystemProperties{MessageId: fmt.Sprint(i), MessageType: v2.MessageType_FIFO, MessageGroup: new(fmt.Sprint("order-", i%fifoGroups))}
		a, err := clients[1+i%2].SendMessage(clients[1].ctx, &v2.SendMessageRequest{
			Messages: []*v2.Message{{Topic: &v2.Resource{Name: "T"}, Body: []byte(body), SystemProperties: system}},
		})
		require.NoError(t, statusError(a.GetStatus(), err))
	}

	// The group H loses an answer. Every node finds the shard that gave it, now and after a change of leader.
	repeat := func(c *fifoClient) (answer string) {
		until(t, func() error {
			messages, err := c.receive("H", "T", &v2.ReceiveMessageRequest{BatchSize: 3, InvisibleDuration: durationpb.New(time.Hour), AttemptId: new("lost")})
			answer = ""
			for _, m := range messages {
				answer += fmt.Sprintf("%s, attempt %d; ", m.GetBody(), m.GetSystemProperties().GetDeliveryAttempt())
			}
			return err
		})
		return answer
	}
	lost := repeat(clients[0])
	for i := range 6 {
		require.Equal(t, lost, repeat(clients[i%3]))
	}

	l, running := &fifoLedger{pause: time.Hour, invisible: 300 * time.Millisecond, halfway: make(chan struct{}), resumed: make(chan struct{})}, all
	ctx, stop := context.WithCancel(t.Context())
	var consumers sync.WaitGroup
	defer consumers.Wait()
	defer stop()
	for range 6 {
		consumers.Go(func() {
			l.restartConsumers(ctx, func() (nodes []*member) {
				l.locked(func() { nodes = running })
				return nodes
			})
		})
	}
	until(t, func() (err error) {
		l.locked(func() { err = unless(l.processed >= fifoGroups*fifoMessages/2, l.seen) })
		return err
	})
	l.locked(func() { running = all[1:] })
	all[0].stop() // it leads a shard
	close(l.resumed)
	l.await(t, fifoGroups-1, func() {})

	// The poisoned message now fails until it is a dead letter, and its message group goes on.
	l.locked(func() { l.pause = 0 })
	l.await(t, fifoGroups, func() {
		var poison *v2.Message
		l.locked(func() { poison = l.poison })
		if poison != nil {
			clients[1].fail(poison, 0)
		}
	})
	var dead []*v2.Message
	until(t, func() (err error) {
		dead, err = clients[2].receive("reader", "%DLQ%G", &v2.ReceiveMessageRequest{BatchSize: 32, InvisibleDuration: durationpb.New(time.Second)})
		return err
	})
	require.Len(t, dead, 1)
	require.Equal(t, fmt.Sprint(poisonedGroup, poisonAt), string(dead[0].GetBody()))
	require.Equal(t, lost, repeat(clients[1]))
	l.locked(func() { t.Log(l.kills, "consumers were killed") })
}
