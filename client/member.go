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

// member is our part in a consumer group: what we subscribe, and the queues that are ours.
type member struct {
	c     *Client
	o     consumerOptions
	group string // as the servers know it
	owner interface{ Close() error }
	sink  sink
	kind  protocol.ConsumeType
	find  func(context.Context) error           // what is ours to consume: share, unless nobody owns queues
	subs  map[string]*protocol.SubscriptionData // by topic, as the servers know it

	remote   *group.Member // asks the brokers
	progress *progress.Store
	origin   *origin.Origin
	retries  *retry.Sender
	fetcher  *fetch.Fetcher[Delivery]

	ctx     context.Context //nolint:containedctx // the member's own life
	cancel  context.CancelFunc
	grace   context.Context //nolint:containedctx // ends when Shutdown waits no longer
	abort   context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // the queues have to be shared anew
	jumped  chan struct{} // a queue goes on elsewhere, which has to be committed
	vetted  sync.Map      // brokers that were asked whether they keep the progress of each member, and whether they do
	stopped atomic.Bool   // Close was called: no handler begins
	tag     stacktag.Tag  // marks the goroutines that Close waits for, and that call the application
	stats   consumerStats
	joined  time.Time
	leaving sync.Once
	left    error // of leaving
	alone   bool  // in the group, the last time that we asked; this and waited belong to who shares
	waited  bool  // for others to finish

	over     chan struct{} // closed when no queue is held any more
	farewell bool          // guarded by the client's mu: the group is to be left when no queue is held any more

	mu       sync.Mutex
	lanes    map[protocol.MessageQueue]*lane // nil when the member has left
	parting  map[protocol.MessageQueue]*lane // given away, and not committed for the last time yet
	assigned chan struct{}                   // closed when the queues were shared for the first time
	problem  error                           // why they could not be, the last time
}

// sink is who gets what was pulled.
type sink interface {
	// add gives messages of a lane. It is called by goroutines that read connections, and waits for nothing.
	add(l *lane, b *batch)
}

func (c *Client) newMember(name string, kind protocol.ConsumeType, opts []ConsumerOption) (*member, error) {
	o := newConsumerOptions(opts)
	if err := o.check(kind); err != nil {
		return nil, err
	}
	if err := message.ValidGroup(name); err != nil {
		return nil, invalid("group: %w", err)
	}
	m := &member{
		c: c, o: o, kind: kind, group: c.o.ns.Wrap(name), subs: map[string]*protocol.SubscriptionData{}, wake: make(chan struct{}, 1),
		lanes: map[protocol.MessageQueue]*lane{}, assigned: make(chan struct{}), over: make(chan struct{}), joined: time.Now(),
		parting: map[protocol.MessageQueue]*lane{}, jumped: make(chan struct{}, 1), tag: stacktag.New(),
	}
	now := time.Now().UnixMilli()
	for _, s := range o.subs {
		if err := message.ValidTopic(s.topic); err != nil {
			return nil, invalid("Subscribe: %w", err)
		}
		topic := c.o.ns.Wrap(s.topic)
		if m.subs[topic] != nil {
			return nil, invalid("Subscribe: %s is subscribed twice", s.topic)
		}
		sub, err := protocol.ParseSubscription(topic, s.expression, s.kind, now)
		if err == nil {
			err = checkTags(sub)
		}
		if err != nil {
			return nil, invalid("Subscribe %s with %q: %w", s.topic, s.expression, err)
		}
		m.subs[topic] = sub
	}
	if err := m.assemble(); err != nil {
		return nil, err
	}
	if err := m.vet(); err != nil {
		return nil, err
	}
	m.find = m.share
	m.ctx, m.cancel = context.WithCancel(context.WithoutCancel(c.ctx))
	return m, nil
}

// assemble makes the parts of m from its options.
func (m *member) assemble() (err error) {
	c, o := m.c, &m.o
	m.remote = &group.Member{Links: c.links, Routes: c.routes, ClientID: c.id, Group: m.group, Namespace: c.o.ns, Timeout: c.o.timeout, Log: c.o.log}
	m.progress = &progress.Store{Member: m.remote, OnServer: o.progressFile == "" && (!o.broadcast || o.progressServer), Check: m.vetBroker}
	if o.progressFile != "" {
		if m.progress.File, err = progress.Open(o.progressFile); err != nil {
			return invalid("ProgressFile: %w", err)
		}
	}
	m.origin = origin.New(m.remote, origin.Options{Progress: m.progress, From: o.start.at, At: o.start.time, Broadcast: o.broadcast, Joined: m.joined})
	m.retries = &retry.Sender{Member: m.remote, MaxAttempts: o.attempts, Ordered: o.ordered, Broadcast: o.broadcast}
	m.fetcher = &fetch.Fetcher[Delivery]{
		Member: m.remote, Offset: func(d *Delivery) int64 { return d.Offset }, Messages: o.buffer, Bytes: o.bufferBytes, Span: o.span, Total: o.total,
		SendsSubscription: m.kind == protocol.ConsumeActively, Commits: o.progressServer && o.broadcast, Reuses: o.reuses,
	}
	if o.reuses {
		m.c.reuses.Store(true)
	}
	return nil
}

// subscribeRetries has m get what the group failed to consume before.
func (m *member) subscribeRetries() {
	topic := message.RetryTopic(m.group)
	m.subs[topic] = &protocol.SubscriptionData{
		Topic: topic, SubString: protocol.SubscribeAll, ExpressionType: protocol.ExpressionTag, SubVersion: m.joined.UnixMilli(), TagsSet: []string{}, CodeSet: []int32{},
	}
}

// join makes m known and begins to share the queues. Whatever is sent after it has returned is behind m's origin.
func (m *member) join() error {
	marked := make(chan struct{})
	err := m.register(func() {
		m.origin.Mark(m.ctx, maps.Keys(m.subs))
		close(marked)
		m.run()
	})
	if err == nil {
		<-marked
	}
	return err
}

// register makes m one of the client's members, and starts its goroutine.
func (m *member) register(life func()) error {
	c := m.c
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closing:
		return fmt.Errorf("client: %w", ErrClosed)
	case c.members[m.group] != nil:
		return invalid("this client consumes as group %s already; another client can join it", c.o.ns.Unwrap(m.group))
	}
	c.members[m.group] = m
	m.grace, m.abort = context.WithCancel(c.grace)
	c.links.GroupsChanged()
	m.running.Go(func() { m.tag.Run(life) })
	if m.o.ordered && m.kind == protocol.ConsumePassively {
		c.running.Go(m.keepLocks)
	}
	return nil
}

// describe is what heartbeats say of m.
func (m *member) describe() protocol.ConsumerData {
	d := protocol.ConsumerData{
		GroupName: m.group, ConsumeType: m.kind, MessageModel: m.o.model(), ConsumeFromWhere: protocol.FromLastOffset,
		SubscriptionDataSet: []protocol.SubscriptionData{},
	}
	for _, s := range m.subs {
		d.SubscriptionDataSet = append(d.SubscriptionDataSet, *s)
	}
	slices.SortFunc(d.SubscriptionDataSet, func(a, b protocol.SubscriptionData) int { return cmp.Compare(a.Topic, b.Topic) })
	return d
}

// How often the queues are shared anew when nothing seems to have changed, and how soon after something was missing: at first, and in the long run.
const (
	shareEvery = 20 * time.Second
	shareSoon  = 100 * time.Millisecond
	shareLater = 2 * time.Second
)

// run shares the queues, renews locks and commits until the member leaves.
func (m *member) run() {
	commit := time.NewTicker(m.o.commit)
	defer commit.Stop()
	share := time.NewTimer(0)
	defer share.Stop()
	again := shareSoon
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-commit.C:
			m.look()
			continue
		case <-m.jumped:
			m.look()
			continue
		case <-m.wake:
		case <-share.C:
		}
		err := m.find(m.ctx)
		m.mu.Lock()
		newlyDenied := errors.Is(err, ErrDenied) && !errors.Is(m.problem, ErrDenied)
		m.problem = err
		m.mu.Unlock()
		if err == nil {
			m.found()
			again = shareSoon
			share.Reset(shareEvery)
			continue
		}
		if newlyDenied {
			m.c.o.log.Warn("the group is denied; it is tried again until it works", "group", m.c.o.ns.Unwrap(m.group), "error", err)
		} else if m.ctx.Err() == nil {
			m.c.o.log.Debug("queues are not all shared yet", "group", m.c.o.ns.Unwrap(m.group), "error", err)
		}
		m.c.routes.RepeatDenied()
		share.Reset(again)
		again = min(2*again, shareLater)
	}
}

// found has those go on who wait until there is something to consume from.
func (m *member) found() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isClosed(m.assigned) {
		close(m.assigned)
	}
}

// look does what has to be done now and then for each queue.
func (m *member) look() {
	if m.kind == protocol.ConsumePassively {
		for _, l := range m.all() {
			l.watch(time.Now())
		}
	}
	if !m.o.manual {
		m.commit(m.ctx)
	}
}

func isClosed(ch chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// soon has the queues shared anew.
func (m *member) soon() { signal(m.wake) }

// signal wakes who waits for a channel with room for one, now or later.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// ready waits until the queues were shared for the first time.
func (m *member) ready(ctx context.Context) error {
	if m.ctx.Err() != nil { // the select would choose by chance, and a closed receiver could take a message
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
		if m.problem != nil {
			return fmt.Errorf("group %s has no queues yet: %w: %w", m.c.o.ns.Unwrap(m.group), ctx.Err(), m.problem)
		}
		return fmt.Errorf("group %s has no queues yet: %w", m.c.o.ns.Unwrap(m.group), ctx.Err())
	}
}

// member gives our member of a group, or nil.
func (c *Client) member(group string) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[group]
}

// membersChanged has the queues of a group shared anew.
func (c *Client) membersChanged(cmd *protocol.Command) {
	group, _ := cmd.Ext.Get("consumerGroup")
	m := c.member(string(group))
	if m != nil {
		m.soon()
	}
}

// queuesChanged has the queues of a topic shared anew.
func (c *Client) queuesChanged(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if m.subs[topic] != nil {
			m.soon()
		}
	}
}

// leave gives all queues away, after what is in hand is done, and leaves the group.
func (m *member) leave() error {
	defer m.abort()
	m.cancel()
	m.running.Wait()
	m.mu.Lock()
	lanes := slices.Collect(maps.Values(m.lanes))
	m.lanes = nil
	m.mu.Unlock()
	var leaving sync.WaitGroup
	errs := make([]error, len(lanes))
	for i, l := range lanes {
		m.hold(l)
		leaving.Go(func() { errs[i] = l.leave() })
	}
	leaving.Wait()
	errs = append(errs, m.progress.Flush())
	m.c.mu.Lock()
	if m.c.members[m.group] == m {
		delete(m.c.members, m.group)
	}
	m.c.past.addMember(m)
	m.farewell = len(m.held()) > 0 // else others would begin with what a handler is still at work on
	late := m.farewell
	m.c.mu.Unlock()
	if !late {
		close(m.over)
		m.unregister()
	}
	m.c.links.GroupsChanged()
	return errors.Join(errs...)
}

// unregister tells the servers that we have left the group, so that others get our queues at once.
func (m *member) unregister() {
	m.c.routes.Unregister(&protocol.UnregisterClientRequest{ClientID: m.c.id, ConsumerGroup: m.group})
}
