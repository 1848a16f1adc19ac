package ops_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// A member is a process of its own that consumes a topic in order, as official clients do it: it shares the queues with the others
// of its group, locks its own, and pulls them one message after the other. What it does with a message it tells the
// test that started it (see sink), and goes on when that has taken it.
const (
	orderTopic  = "ORDER"
	orderGroup  = "order"
	orderQueues = 12
	maxAttempts = 3
)

// Messages that a member has trouble with, by their number.
func failsTwice(n int) bool  { return n%31 == 7 }
func failsAlways(n int) bool { return n%97 == firstPoison }

const firstPoison = 13

type member struct {
	id, ready string
	lease     time.Duration
	out       io.Writer
	in        *bufio.Reader
	told      sync.Mutex // guards out and in: one question at a time
	tenures   int        // guarded by told
}

// errLost says that a queue is not the member's any more.
var errLost = errors.New("the queue is lost")

// runMember is the main function of a member, whose arguments are its id, the server's ready file and the lease of locks. SIGTERM ends it in order.
func runMember(args []string) error {
	lease, err := time.ParseDuration(args[2])
	if err != nil {
		return err
	}
	m := &member{id: args[0], ready: args[1], lease: lease, out: os.Stdout, in: bufio.NewReader(os.Stdin)}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for ctx.Err() == nil {
		if err := m.connect(ctx); err != nil {
			fmt.Fprintln(os.Stderr, m.id, err)
		}
		pause(ctx, 20*time.Millisecond)
	}
	return nil
}

// pause waits, or until ctx is over.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// connect consumes by one connection until that is over; an error says why.
func (m *member) connect(ctx context.Context) error {
	addrs, pid, err := readReady(m.ready)
	if err != nil {
		return nil // it is not there at the moment
	}
	changed := make(chan struct{}, 1)
	conn, err := remoting.Dial(ctx, addrs["broker"], remoting.ClientOptions{Timeout: limit, OnRequest: func(_ *remoting.Client, c *protocol.Command) *protocol.Command {
		if c.Code == protocol.ReqNotifyConsumerIdsChanged {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
		return nil
	}})
	if err != nil {
		return nil // likewise
	}
	defer conn.Close()
	s := &share{member: m, conn: conn, server: pid, queues: map[int32]*ownQueue{}}
	err = s.run(ctx, changed)
	if conn.Err() != nil {
		return nil // the server ended
	}
	return err
}

// tell tells the test what was done, and returns errLost when it comes too late.
func (m *member) tell(format string, args ...any) error {
	m.told.Lock()
	defer m.told.Unlock()
	if _, err := fmt.Fprintf(m.out, format+"\n", args...); err != nil {
		return err
	}
	answer, err := m.in.ReadString('\n')
	if err == nil && answer != "ok\n" {
		err = errLost
	}
	return err
}

func (m *member) newTenure() string {
	m.told.Lock()
	defer m.told.Unlock()
	m.tenures++
	return fmt.Sprint(m.id, ".", m.tenures)
}

// share is the queues of a member, by one connection.
type share struct {
	*member
	conn   *remoting.Client
	server int // pid

	mu     sync.Mutex // guards the following and what is in it
	queues map[int32]*ownQueue
}

// ownQueue is a queue whose lock the member has.
type ownQueue struct {
	id      int32
	until   time.Time // the lease is not over before
	surely  time.Time // it is over then
	cancel  context.CancelFunc
	stopped chan struct{} // closed when nobody works on it
}

// idle says that nobody works on the queue any more.
func (o *ownQueue) idle() bool {
	select {
	case <-o.stopped:
		return true
	default:
		return false
	}
}

func (s *share) run(ctx context.Context, changed <-chan struct{}) error {
	defer s.leave()
	tick := time.NewTicker(s.lease / 5)
	defer tick.Stop()
	for ctx.Err() == nil {
		if err := s.balance(ctx); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-changed:
		case <-s.conn.Done():
			return s.conn.Err()
		case <-ctx.Done():
		}
	}
	return nil
}

// leave stops all work, commits, gives the locks back and says goodbye, as far as there is a connection.
func (s *share) leave() {
	s.mu.Lock()
	var all []int32
	for q := range s.queues {
		all = append(all, q)
	}
	s.mu.Unlock()
	s.giveBack(all)
	c := request(protocol.ReqUnregisterClient, nil)
	(&protocol.UnregisterClientRequest{ClientID: s.id, ConsumerGroup: orderGroup}).Encode(&c.Ext)
	_, _ = s.call(c) // it may be over already
}

// giveBack stops working on queues and unlocks them.
func (s *share) giveBack(queues []int32) {
	if len(queues) == 0 {
		return
	}
	for _, q := range queues {
		s.mu.Lock()
		o := s.queues[q]
		delete(s.queues, q)
		s.mu.Unlock()
		o.cancel()
		<-o.stopped
	}
	_, _ = s.call(request(protocol.ReqUnlockBatchMq, s.lockBody(queues))) // its lease ends in any case
}

func (s *share) lockBody(queues []int32) []byte {
	b := protocol.LockBatchRequest{ClientId: s.id, ConsumerGroup: orderGroup}
	for _, q := range queues {
		b.MqSet = append(b.MqSet, protocol.MessageQueue{BrokerName: "broker-a", Topic: orderTopic, QueueId: q})
	}
	return protocol.AppendJSON(nil, &b)
}

func request(code int32, body []byte) *protocol.Command {
	return &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
}

func (s *share) call(c *protocol.Command) (*protocol.Command, error) {
	return s.conn.Call(context.Background(), c)
}

// balance says hello, finds out which queues are the member's, gives the others back, and locks its own.
func (s *share) balance(ctx context.Context) error {
	sub, err := protocol.ParseSubscription(orderTopic, "*", protocol.ExpressionTag, 1)
	if err != nil {
		return err
	}
	beat := protocol.HeartbeatData{ClientID: s.id, ConsumerDataSet: []protocol.ConsumerData{{
		GroupName: orderGroup, ConsumeType: protocol.ConsumePassively, MessageModel: protocol.Clustering, ConsumeFromWhere: protocol.FromFirstOffset,
		SubscriptionDataSet: []protocol.SubscriptionData{*sub},
	}}}
	if _, err := s.call(request(protocol.ReqHeartBeat, protocol.AppendJSON(nil, &beat))); err != nil {
		return err
	}
	list := request(protocol.ReqGetConsumerListByGroup, nil)
	(&protocol.GetConsumerListByGroupRequest{ConsumerGroup: orderGroup}).Encode(&list.Ext)
	a, err := s.call(list)
	if err != nil {
		return err
	}
	var members protocol.ConsumerIdList
	if err := protocol.ParseJSON(a.Body, &members); err != nil {
		return err
	}
	slices.Sort(members.ConsumerIdList)
	var mine, others []int32
	me, n := slices.Index(members.ConsumerIdList, s.id), len(members.ConsumerIdList)
	for q := range int32(orderQueues) {
		s.mu.Lock()
		held := s.queues[q] != nil
		s.mu.Unlock()
		switch {
		case me >= 0 && int(q)*n/orderQueues == me:
			mine = append(mine, q)
		case held:
			others = append(others, q)
		}
	}
	s.giveBack(others)
	if err := s.trespass(); err != nil {
		return err
	}
	return s.lock(ctx, mine)
}

// lock takes or renews the locks of queues, and works on those that it gets.
func (s *share) lock(ctx context.Context, queues []int32) error {
	sent := time.Now()
	a, err := s.call(request(protocol.ReqLockBatchMq, s.lockBody(queues)))
	if err != nil {
		return err
	}
	answered := time.Now()
	var ok protocol.LockBatchResponse
	if err := protocol.ParseJSON(a.Body, &ok); err != nil {
		return err
	}
	for _, q := range ok.LockOKMQSet {
		s.mu.Lock()
		o := s.queues[q.QueueId]
		if o != nil && sent.Before(o.until) && !o.idle() { // held without a gap
			o.until, o.surely = sent.Add(s.lease), answered.Add(s.lease)
			s.mu.Unlock()
			continue
		}
		s.mu.Unlock()
		if o != nil {
			o.cancel()
			<-o.stopped
		}
		own, cancel := context.WithCancel(ctx)
		o = &ownQueue{id: q.QueueId, until: sent.Add(s.lease), surely: answered.Add(s.lease), cancel: cancel, stopped: make(chan struct{})}
		s.mu.Lock()
		s.queues[q.QueueId] = o
		s.mu.Unlock()
		go s.work(own, o)
	}
	return nil
}

// deadline is until when the queue is surely the member's.
func (s *share) deadline(o *ownQueue) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return o.until
}

// trespass does what a consumer might do that has lost locks without knowing, when it is sure that it has: it commits everything,
// which would lose messages, and asks for some.
func (s *share) trespass() error {
	s.mu.Lock()
	var lost []int32
	for q, o := range s.queues {
		if time.Now().After(o.surely) {
			lost = append(lost, q)
		}
	}
	s.mu.Unlock()
	for _, q := range lost {
		if err := s.commit(q, 1<<40); err != nil {
			return err
		}
		a, err := s.call(pullCommand(orderTopic, q, 0, 0, s.pull(1<<40)))
		if err != nil {
			return err
		}
		if len(a.Body) > 0 {
			return s.tell("fault %s was given messages of queue %d though it has lost the lock", s.id, q)
		}
		if err := s.tell("trespass"); err != nil {
			return err
		}
	}
	return nil
}

// pull makes a pull one of the group, which commits.
func (s *share) pull(commit int64) func(*protocol.PullMessageRequest) {
	return func(h *protocol.PullMessageRequest) {
		h.ConsumerGroup, h.MaxMsgNums, h.CommitOffset = []byte(orderGroup), 8, commit
		h.SysFlag |= 1
	}
}

func (s *share) commit(queue int32, offset int64) error {
	c := request(protocol.ReqUpdateConsumerOffset, nil)
	(&protocol.UpdateConsumerOffsetRequest{
		ConsumerGroup: []byte(orderGroup), Topic: []byte(orderTopic), QueueId: queue, HasQueueId: true, CommitOffset: offset, HasCommitOffset: true, Lo: true,
	}).Encode(&c.Ext)
	_, err := s.call(c)
	return err
}

// work consumes a queue until it is lost.
func (s *share) work(ctx context.Context, o *ownQueue) {
	defer close(o.stopped)
	tenure := s.newTenure()
	at, err := s.begin(o.id)
	for err == nil && ctx.Err() == nil && time.Now().Before(s.deadline(o)) {
		var a *protocol.Command
		if a, err = s.call(pullCommand(orderTopic, o.id, at, 200*time.Millisecond, s.pull(at))); err != nil {
			break
		}
		for b := a.Body; len(b) > 0 && err == nil && ctx.Err() == nil; {
			var r message.Record
			var n int
			if n, err = r.Parse(b); err != nil {
				break
			}
			b = b[n:]
			if err = s.consume(ctx, o, tenure, &r); err == nil {
				at = int64(r.QueueOffset) + 1
			}
		}
	}
	if err == nil {
		err = s.commit(o.id, at) // before the lock is given back
	}
	if err != nil && !errors.Is(err, errLost) && s.conn.Err() == nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, s.id, "queue", o.id, err)
	}
}

// begin is where the group is in a queue.
func (s *share) begin(queue int32) (int64, error) {
	c := request(protocol.ReqQueryConsumerOffset, nil)
	(&protocol.QueryConsumerOffsetRequest{ConsumerGroup: []byte(orderGroup), Topic: []byte(orderTopic), QueueId: queue, Lo: true}).Encode(&c.Ext)
	a, err := s.call(c)
	if err != nil || a.Code != protocol.RespSuccess {
		return 0, err
	}
	text, _ := a.Ext.Get("offset")
	return strconv.ParseInt(string(text), 10, 64)
}

// consume does a message's work. When that fails the queue waits for a moment and it is tried again; what fails too often becomes a
// dead letter.
func (s *share) consume(ctx context.Context, o *ownQueue, tenure string, r *message.Record) error {
	_, number, _ := strings.Cut(string(r.Body), " ")
	n, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	for attempt := 0; failsAlways(n) || failsTwice(n) && attempt < 2; attempt++ {
		if attempt == maxAttempts {
			if err := s.bury(r); err != nil {
				return err
			}
			break
		}
		pause(ctx, 5*time.Millisecond)
	}
	deadline := s.deadline(o)
	if !time.Now().Before(deadline) {
		return errLost
	}
	return s.tell("did %s %d %d %d %d %s", tenure, s.server, deadline.UnixNano(), o.id, r.QueueOffset, r.Body)
}

// bury gives a message up: as in Java clients, by a send to the retry topic, which a group that consumes in order does not read.
func (s *share) bury(r *message.Record) error {
	c := sendCommand(message.RetryTopic(orderGroup), 0, r.Body)
	c.Ext = protocol.Ext{}
	(&protocol.SendMessageRequest{
		ProducerGroup: []byte("CLIENT_INNER_PRODUCER"), Topic: []byte(message.RetryTopic(orderGroup)), DefaultTopic: []byte(message.TopicAutoCreate),
		ReconsumeTimes: maxAttempts, MaxReconsumeTimes: maxAttempts, HasMaxReconsumeTimes: true, BornTimestamp: time.Now().UnixMilli(),
		Properties: &protocol.Field{Value: []byte("RETRY_TOPIC\x01" + orderTopic + "\x02DELAY\x016\x02")},
	}).EncodeShort(&c.Ext)
	a, err := s.call(c)
	if err == nil && a.Code != protocol.RespSuccess {
		err = fmt.Errorf("dead letter: %d %s", a.Code, a.Remark)
	}
	return err
}
