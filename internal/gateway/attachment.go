package gateway

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// attachOp keeps a session at a leader for as long as it runs.
var attachOp = leader.Op[attachRequest, none]{Name: "attach"}

type attachRequest struct {
	Entry netip.AddrPort     // of the node that has the client's connection
	Beat  *clients.Heartbeat // the last one, or nil
	Age   time.Duration      // of Beat
	Lite  []*lite.Request    // the client's lite subscriptions
}

// question is a request from a leader to a session. Either Notices or one of the other fields is set.
type question struct {
	Notices []notice
	Reply   *clients.PushedReply
	Consume *clients.DirectMessage
	Running *runningQuestion
	Offsets *offsetsQuestion
}

// notice is a one-way notification from a leader to a session. Exactly one field is set.
type notice struct {
	Changed string // a group
	Check   *clients.TransactionCheck
	Reset   *clients.ClientReset
	Evicted *lite.Eviction
	Revoke  *departure // see [clients.Relay.Unregister]
}

type runningQuestion struct {
	Group, ClientID string
	Stacks          bool
}

type offsetsQuestion struct{ Group, Topic string }

type answer struct {
	Told    clients.Told
	Offsets map[int32]message.QueueOffset
}

// maxNoticeBytes bounds the notices that wait for a session's node. More are dropped: checks are repeated, and clients rebalance periodically.
const maxNoticeBytes, noticeBytes = 16 << 20, 256

type attachmentKey struct{ shard, session string }

// attachment is a session at the leader of a shard. It implements [clients.Peer].
type attachment struct {
	caller   *broker.Caller
	term     uint64
	callback *leader.Callback
	detach   context.CancelFunc
	life     context.Context
	delivery panics.Tasks
	log      *slog.Logger

	mu         sync.Mutex // guards the following
	notices    []notice
	bytes      int
	delivering bool // a goroutine runs deliver; an idle session has none
}

var errDetached = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoLeader, Text: "the session has not reached the leader yet"}

// attachTime is how long a request waits at a leader for its session, which arrives by another operation.
const attachTime = 2 * time.Second

// callerAt returns the broker's Caller for an operation. All requests of a session share one Caller.
func (g *Gateway) callerAt(ctx context.Context, s leader.Shard) (*broker.Caller, error) {
	if s.Session == "" {
		s.Caller.Host = g.opts.Host(s.Name)
		return s.Caller, nil
	}
	l := s.Leader()
	for timeout := (<-chan time.Time)(nil); ; {
		g.mu.Lock()
		a, registered := g.attached[attachmentKey{s.Name, s.Session}], g.registered
		g.mu.Unlock()
		if a != nil && a.term == l.Term {
			return a.caller, nil
		}
		if timeout == nil {
			timeout = time.After(attachTime)
		}
		select {
		case <-registered:
			continue
		case <-timeout:
		case <-l.Changed:
		case <-ctx.Done():
		}
		return nil, errDetached
	}
}

// serveAttach is the leader's side of a session. It ends with the session, the connection between the nodes, or the leadership.
func (g *Gateway) serveAttach(ctx context.Context, s leader.Shard, r attachRequest) (none, error) {
	ctx, detach := context.WithCancel(ctx)
	a := &attachment{caller: s.Caller, term: s.Leader().Term, callback: s.Callback, detach: detach, life: ctx, log: g.opts.Log}
	a.caller.Host, a.caller.Peer = g.opts.Host(s.Name), a
	if g.router.Clustered() {
		a.caller.Relay = &clients.Relay{Entry: r.Entry, Forwarded: true, Unregister: func(clientID, producer, consumer string) {
			a.notify(notice{Revoke: &departure{clientID, producer, consumer}}, 0)
		}}
	}
	defer a.end()
	defer s.Disconnect(a.caller)
	if r.Beat != nil {
		h := cloneHeartbeat(r.Beat)
		h.Replayed = time.Now().Add(-r.Age)
		_ = s.Heartbeat(ctx, a.caller, h) // the client learns of a refusal with its next heartbeat
	}
	for _, subscriptions := range r.Lite {
		_ = s.SyncLite(ctx, a.caller, subscriptions) // likewise, with its next sync
	}
	defer g.register(attachmentKey{s.Name, s.Session}, a)()
	for l := s.Leader(); l.Here && l.Term == a.term; l = s.Leader() {
		select {
		case <-l.Changed:
		case <-ctx.Done():
			return none{}, context.Cause(ctx)
		}
	}
	return none{}, refusal.ErrFollower
}

// register makes an attachment that of its session, and ends an earlier one whose connection has broken unnoticed.
func (g *Gateway) register(key attachmentKey, a *attachment) (unregister func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if old := g.attached[key]; old != nil {
		old.detach()
	}
	g.attached[key] = a
	close(g.registered)
	g.registered = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.attached[key] == a {
			delete(g.attached, key)
		}
	}
}

// notify queues a notice with a payload of so many bytes. It does not block.
func (a *attachment) notify(n notice, size int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.bytes < maxNoticeBytes {
		a.notices, a.bytes = append(a.notices, n), a.bytes+noticeBytes+size
	}
	if !a.delivering && a.life.Err() == nil {
		a.delivering = true
		a.delivery.Go(a.log, a.deliver)
	}
}

// deliver sends the queued notices in order, until there are none.
func (a *attachment) deliver() {
	for {
		a.mu.Lock()
		notices := a.notices
		a.notices, a.bytes, a.delivering = nil, 0, len(notices) > 0
		a.mu.Unlock()
		if len(notices) == 0 || a.life.Err() != nil {
			return
		}
		_, _ = a.ask(a.life, question{Notices: notices}) // it fails only when the attachment ends
	}
}

// end returns when no notice is delivered any more.
func (a *attachment) end() {
	a.mu.Lock()
	a.detach()
	a.mu.Unlock()
	a.delivery.Wait()
}

func (a *attachment) ask(ctx context.Context, q question) (answer, error) {
	return leader.Ask[answer](ctx, a.callback, q)
}

// Addr implements [clients.Peer].
func (a *attachment) Addr() netip.AddrPort { return a.caller.Addr }

// ConsumersChanged implements [clients.Peer].
func (a *attachment) ConsumersChanged(group string) { a.notify(notice{Changed: group}, 0) }

// CheckTransaction implements [clients.Peer].
func (a *attachment) CheckTransaction(c *clients.TransactionCheck) {
	own := *c
	own.Record = bytes.Clone(c.Record)
	a.notify(notice{Check: &own}, len(own.Record))
}

// OffsetsReset implements [clients.Peer].
func (a *attachment) OffsetsReset(r *clients.ClientReset) {
	own := *r
	own.Items = slices.Clone(r.Items)
	a.notify(notice{Reset: &own}, 0)
}

// PushReply implements [clients.Peer].
func (a *attachment) PushReply(ctx context.Context, r *clients.PushedReply) error {
	return errorOf(a.ask(ctx, question{Reply: r}))
}

// ConsumeNow implements [clients.Peer].
func (a *attachment) ConsumeNow(ctx context.Context, m *clients.DirectMessage) (clients.Told, error) {
	got, err := a.ask(ctx, question{Consume: m})
	return got.Told, err
}

// RunningInfo implements [clients.Peer].
func (a *attachment) RunningInfo(ctx context.Context, group, clientID string, stacks bool) (clients.Told, error) {
	got, err := a.ask(ctx, question{Running: &runningQuestion{group, clientID, stacks}})
	return got.Told, err
}

// ConsumerOffsets implements [clients.Peer].
func (a *attachment) ConsumerOffsets(ctx context.Context, group, topic string) (map[int32]message.QueueOffset, error) {
	got, err := a.ask(ctx, question{Offsets: &offsetsQuestion{group, topic}})
	return got.Offsets, err
}
