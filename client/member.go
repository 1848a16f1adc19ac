package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/fetch"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/origin"
	"github.com/metaqio/metaq/client/internal/progress"
	"github.com/metaqio/metaq/client/internal/retry"
	"github.com/metaqio/metaq/client/internal/stacktag"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// groupMember is this client's membership in a consumer group, with its subscriptions and assigned queues. Each Consumer, Puller and
// Receiver has one.
type groupMember struct {
	c     *Client
	o     consumerOptions
	group string // the group name, including the namespace
	owner interface{ Close() error }
	sink  batchSink
	kind  protocol.ConsumeType
	// discover finds what the member should consume. It is the method rebalance, or for a Receiver a lookup of the topics' brokers.
	discover func(context.Context) error
	subs     map[string]*protocol.SubscriptionData // keyed by topic name, including the namespace

	remote   *group.Member // sends the member's requests to the brokers
	progress *progress.Store
	origin   *origin.Origin
	retries  *retry.Sender
	fetcher  *fetch.Fetcher[Delivery]

	ctx               context.Context //nolint:containedctx // canceled when the member starts to leave the group
	cancel            context.CancelFunc
	grace             context.Context //nolint:containedctx // canceled when the deadline of Shutdown has passed, or the member has left
	abort             context.CancelFunc
	running           sync.WaitGroup
	rebalanceNeeded   chan struct{} // signals that a rebalance is needed
	offsetMoved       chan struct{} // signals that a seek or reset has moved a queue's offset, which must be committed
	progressSupport   sync.Map      // maps *cluster.Broker to whether that broker stores offsets for each broadcast member
	stopped           atomic.Bool   // Close was called, so no new handler starts
	tag               stacktag.Tag  // identifies the goroutines that run application code, so that Close can detect a call from a handler
	stats             consumerStats
	joined            time.Time
	leaveOnce         sync.Once
	leaveErr          error // the result of leaving the group, which every Close returns
	alone             bool  // the group had no other member at the last rebalance; used only by the rebalancing goroutine
	waitedForHandover bool  // the current rebalance has already slept in awaitQueueHandover; used only by the rebalancing goroutine

	released     chan struct{} // closed when the member has been closed and has unlocked all its ordered queues
	leavePending bool          // the member is closed, but stays in the group until its last ordered handler returns; guarded by c.mu

	mu             sync.Mutex
	assignedQueues map[protocol.MessageQueue]*assignedQueue // nil after the member has left the group
	revokedQueues  map[protocol.MessageQueue]*assignedQueue // queues that are no longer assigned and await their final commit
	assigned       chan struct{}                            // closed after the first successful rebalance
	rebalanceErr   error                                    // the error of the last rebalance, or nil
}

// batchSink receives the batches of messages that a group member has fetched, and passes them to the application.
type batchSink interface {
	// acceptBatch receives a batch of messages fetched from a queue. It is called by goroutines that read connections, and must not block.
	acceptBatch(l *assignedQueue, b *fetchedBatch)
}

func (c *Client) newMember(name string, kind protocol.ConsumeType, opts []ConsumerOption) (*groupMember, error) {
	o := newConsumerOptions(opts)
	if err := o.validate(kind); err != nil {
		return nil, err
	}
	if err := message.ValidGroup(name); err != nil {
		return nil, invalidErrorf("group: %w", err)
	}
	m := &groupMember{
		c: c, o: o, kind: kind, group: c.o.ns.Wrap(name), subs: map[string]*protocol.SubscriptionData{}, rebalanceNeeded: make(chan struct{}, 1),
		assignedQueues: map[protocol.MessageQueue]*assignedQueue{}, assigned: make(chan struct{}), released: make(chan struct{}), joined: time.Now(),
		revokedQueues: map[protocol.MessageQueue]*assignedQueue{}, offsetMoved: make(chan struct{}, 1), tag: stacktag.New(),
	}
	now := time.Now().UnixMilli()
	for _, s := range o.subs {
		if err := message.ValidTopic(s.topic); err != nil {
			return nil, invalidErrorf("Subscribe: %w", err)
		}
		topic := c.o.ns.Wrap(s.topic)
		if m.subs[topic] != nil {
			return nil, invalidErrorf("Subscribe: %s is subscribed twice", s.topic)
		}
		sub, err := protocol.ParseSubscription(topic, s.expression, s.kind, now)
		if err == nil {
			err = checkTagExpression(sub)
		}
		if err != nil {
			return nil, invalidErrorf("Subscribe %s with %q: %w", s.topic, s.expression, err)
		}
		m.subs[topic] = sub
	}
	if err := m.initComponents(); err != nil {
		return nil, err
	}
	if err := m.checkProgressOnServerOption(); err != nil {
		return nil, err
	}
	m.discover = m.rebalance
	m.ctx, m.cancel = context.WithCancel(context.WithoutCancel(c.ctx))
	return m, nil
}

// initComponents creates the member's components, such as the offset store and the fetcher, from its options.
func (m *groupMember) initComponents() (err error) {
	c, o := m.c, &m.o
	m.remote = &group.Member{Links: c.links, Routes: c.routes, ClientID: c.id, Group: m.group, Namespace: c.o.ns, Timeout: c.o.timeout, Log: c.o.log}
	m.progress = &progress.Store{Member: m.remote, OnServer: o.progressFile == "" && (!o.broadcast || o.progressServer), Check: m.checkBrokerStoresMemberOffsets}
	if o.progressFile != "" {
		if m.progress.File, err = progress.Open(o.progressFile); err != nil {
			return invalidErrorf("ProgressFile: %w", err)
		}
	}
	m.origin = origin.New(m.remote, origin.Options{Progress: m.progress, From: o.start.at, At: o.start.time, Broadcast: o.broadcast, Joined: m.joined})
	m.retries = &retry.Sender{Member: m.remote, MaxAttempts: o.attempts, Ordered: o.ordered, Broadcast: o.broadcast}
	m.fetcher = &fetch.Fetcher[Delivery]{
		Member: m.remote, Offset: func(d *Delivery) int64 { return d.Offset }, Messages: o.buffer, Bytes: o.bufferBytes, Span: o.span, Total: o.totalBufferBytes,
		SendsSubscription: m.kind == protocol.ConsumeActively, Commits: o.progressServer && o.broadcast, Reuses: o.reuseMemory,
	}
	if o.reuseMemory {
		m.c.poolsResponses.Store(true)
	}
	return nil
}

// subscribeRetryTopic subscribes m to the group's retry topic.
func (m *groupMember) subscribeRetryTopic() {
	topic := message.RetryTopic(m.group)
	m.subs[topic] = &protocol.SubscriptionData{
		Topic: topic, SubString: protocol.SubscribeAll, ExpressionType: protocol.ExpressionTag, SubVersion: m.joined.UnixMilli(), TagsSet: []string{}, CodeSet: []int32{},
	}
}

// joinGroup registers m with the client and starts its rebalance loop. If m starts at the end of its queues (FromLast), joinGroup waits
// until their end offsets are recorded, so that m misses no message that is sent after joinGroup returns.
func (m *groupMember) joinGroup() error {
	offsetsRecorded := make(chan struct{})
	err := m.registerAndStart(func() {
		m.origin.RecordEndOffsets(m.ctx, maps.Keys(m.subs))
		close(offsetsRecorded)
		m.runRebalanceAndCommitLoop()
	})
	if err == nil {
		<-offsetsRecorded
	}
	return err
}

// registerAndStart adds m to the client's group members, and starts a goroutine that runs mainLoop.
func (m *groupMember) registerAndStart(mainLoop func()) error {
	c := m.c
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closing:
		return fmt.Errorf("client: %w", ErrClosed)
	case c.members[m.group] != nil:
		return invalidErrorf("this client consumes as group %s already; another client can join it", c.o.ns.Unwrap(m.group))
	}
	c.members[m.group] = m
	m.grace, m.abort = context.WithCancel(c.grace)
	c.links.GroupsChanged()
	m.running.Go(func() { m.tag.Run(mainLoop) })
	if m.o.ordered && m.kind == protocol.ConsumePassively {
		c.running.Go(m.renewLocks)
	}
	return nil
}

// heartbeatEntry returns m's entry in a heartbeat.
func (m *groupMember) heartbeatEntry() protocol.ConsumerData {
	d := protocol.ConsumerData{
		GroupName: m.group, ConsumeType: m.kind, MessageModel: m.o.messageModel(), ConsumeFromWhere: protocol.FromLastOffset,
		SubscriptionDataSet: []protocol.SubscriptionData{},
	}
	for _, s := range m.subs {
		d.SubscriptionDataSet = append(d.SubscriptionDataSet, *s)
	}
	slices.SortFunc(d.SubscriptionDataSet, func(a, b protocol.SubscriptionData) int { return cmp.Compare(a.Topic, b.Topic) })
	return d
}

// The interval between regular rebalances, and the shortest and longest delay before a failed rebalance is retried.
const (
	rebalanceInterval      = 20 * time.Second
	minRebalanceRetryDelay = 100 * time.Millisecond
	maxRebalanceRetryDelay = 2 * time.Second
)

// runRebalanceAndCommitLoop rebalances and commits periodically until the member leaves.
func (m *groupMember) runRebalanceAndCommitLoop() {
	commit := time.NewTicker(m.o.commitInterval)
	defer commit.Stop()
	rebalanceTimer := time.NewTimer(0)
	defer rebalanceTimer.Stop()
	retryAfter := minRebalanceRetryDelay
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-commit.C:
			m.warnIfStuckAndCommit()
			continue
		case <-m.offsetMoved:
			m.warnIfStuckAndCommit()
			continue
		case <-m.rebalanceNeeded:
		case <-rebalanceTimer.C:
		}
		err := m.discover(m.ctx)
		m.mu.Lock()
		newlyDenied := errors.Is(err, ErrDenied) && !errors.Is(m.rebalanceErr, ErrDenied)
		m.rebalanceErr = err
		m.mu.Unlock()
		if err == nil {
			m.markReady()
			retryAfter = minRebalanceRetryDelay
			rebalanceTimer.Reset(rebalanceInterval)
			continue
		}
		if newlyDenied {
			m.c.o.log.Warn("the group is denied; it is tried again until it works", "group", m.c.o.ns.Unwrap(m.group), "error", err)
		} else if m.ctx.Err() == nil {
			m.c.o.log.Debug("queues are not all shared yet", "group", m.c.o.ns.Unwrap(m.group), "error", err)
		}
		m.c.routes.RepeatDenied()
		rebalanceTimer.Reset(retryAfter)
		retryAfter = min(2*retryAfter, maxRebalanceRetryDelay)
	}
}

// markReady records that the member can consume, and wakes the callers of awaitReady.
func (m *groupMember) markReady() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isChannelClosed(m.assigned) {
		close(m.assigned)
	}
}

// warnIfStuckAndCommit warns about stuck handlers, and commits the offsets unless ManualCommit is set.
func (m *groupMember) warnIfStuckAndCommit() {
	if m.kind == protocol.ConsumePassively {
		for _, l := range m.allAssignedQueues() {
			l.warnIfStuck(time.Now())
		}
	}
	if !m.o.manualCommit {
		m.commitOffsets(m.ctx)
	}
}

func isChannelClosed(ch chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// requestRebalance wakes the member's goroutine to rebalance, without waiting for the result.
func (m *groupMember) requestRebalance() { trySignal(m.rebalanceNeeded) }

// trySignal sends a wake-up signal on a channel of capacity one. It never blocks, and does nothing if a signal is already pending.
func trySignal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// awaitReady waits for the first successful rebalance.
func (m *groupMember) awaitReady(ctx context.Context) error {
	// Check for Close before the select, which picks at random among its ready cases and could report a closed member as ready.
	if m.ctx.Err() != nil {
		return fmt.Errorf("consumer: %w", ErrClosed)
	}
	select {
	case <-m.assigned:
		return nil
	case <-m.ctx.Done():
		return fmt.Errorf("consumer: %w", ErrClosed)
	case <-ctx.Done():
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.rebalanceErr != nil {
			return fmt.Errorf("group %s has no queues yet: %w: %w", m.c.o.ns.Unwrap(m.group), ctx.Err(), m.rebalanceErr)
		}
		return fmt.Errorf("group %s has no queues yet: %w", m.c.o.ns.Unwrap(m.group), ctx.Err())
	}
}

// memberOfGroup returns this client's member of the given consumer group, or nil if there is none.
func (c *Client) memberOfGroup(group string) *groupMember {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[group]
}

// handleMembersChanged handles a server's notification that members have joined or left a group, by requesting a rebalance.
func (c *Client) handleMembersChanged(cmd *protocol.Command) {
	group, _ := cmd.Ext.Get("consumerGroup")
	m := c.memberOfGroup(string(group))
	if m != nil {
		m.requestRebalance()
	}
}

// handleQueuesChanged requests a rebalance of each group that subscribes to a topic whose queues have changed.
func (c *Client) handleQueuesChanged(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if m.subs[topic] != nil {
			m.requestRebalance()
		}
	}
}

// leaveGroup stops consuming all assigned queues, waits for their running handlers, commits their offsets, and leaves the group.
func (m *groupMember) leaveGroup() error {
	defer m.abort()
	m.cancel()
	m.running.Wait()
	m.mu.Lock()
	assignedQueues := slices.Collect(maps.Values(m.assignedQueues))
	m.assignedQueues = nil
	m.mu.Unlock()
	var leaving sync.WaitGroup
	errs := make([]error, len(assignedQueues))
	for i, l := range assignedQueues {
		m.markQueueDraining(l)
		leaving.Go(func() { errs[i] = l.stopAndCommit() })
	}
	leaving.Wait()
	errs = append(errs, m.progress.Flush())
	m.c.mu.Lock()
	if m.c.members[m.group] == m {
		delete(m.c.members, m.group)
	}
	m.c.closedStats.addMember(m)
	// Stay in the group while a handler of an ordered queue still runs, so that no other member takes over that queue.
	m.leavePending = len(m.drainingQueues()) > 0
	late := m.leavePending
	m.c.mu.Unlock()
	if !late {
		close(m.released)
		m.unregisterFromBrokers()
	}
	m.c.links.GroupsChanged()
	return errors.Join(errs...)
}

// unregisterFromBrokers tells the servers that the member has left the group, so that other members get its queues at once.
func (m *groupMember) unregisterFromBrokers() {
	m.c.routes.Unregister(&protocol.UnregisterClientRequest{ClientID: m.c.id, ConsumerGroup: m.group})
}
