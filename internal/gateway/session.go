package gateway

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/leader"
)

// reattachPause is how long a session waits before it tries again at a shard that is down, unless a leader appears.
const reattachPause = time.Second

// Session represents one client of the cluster. Its methods correspond to the methods of [broker.Broker]. They may block, and may be called
// concurrently. A shard name of "" means the only shard.
type Session struct {
	gateway  *Gateway
	router   *leader.Router
	identity broker.Identity

	// These are set if the session has a peer.
	id      string
	peer    Peer
	life    context.Context
	end     context.CancelFunc
	running panics.Tasks

	mu     sync.Mutex // guards the following
	shards []string   // those that have a goroutine that keeps the session attached
	beat   *clients.Heartbeat
	beatAt time.Time
	leases leases
	topics memberTopics

	lite liteState
}

// Open begins a session. With a peer, the client can be a member of groups and be asked questions, and the session has to be closed.
func (g *Gateway) Open(id broker.Identity, peer Peer) *Session {
	s := &Session{gateway: g, router: g.router, identity: id, peer: peer}
	if peer != nil {
		s.id = rand.Text()
		s.life, s.end = context.WithCancel(context.Background())
		s.attach()
	}
	return s
}

// Close ends the session when the client's connection has ended. The peer is not called afterwards.
func (s *Session) Close() {
	if s.peer != nil {
		s.mu.Lock()
		s.end()
		s.mu.Unlock()
		s.running.Wait()
	}
}

// target addresses a shard that the client has named.
func (s *Session) target(shard string) (leader.Target, error) {
	shard, err := s.router.Resolve(shard)
	if s.peer != nil && err == nil {
		s.attach(shard)
	}
	return leader.Target{Shard: shard, Identity: s.identity, Session: s.id}, err
}

// attach makes the session present at the shards that it needs, or at all if it does not follow its topics.
func (s *Session) attach(needed ...string) {
	if !s.followsTopics() {
		needed = s.router.Shards()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, shard := range needed {
		if !slices.Contains(s.shards, shard) && s.life.Err() == nil {
			s.shards = append(s.shards, shard)
			s.running.Go(s.gateway.opts.Log, func() { s.stayAttached(shard) })
		}
	}
}

// stayAttached keeps the session at each leader of a shard, until the session is closed or the shard is removed.
func (s *Session) stayAttached(shard string) {
	to := leader.Target{Shard: shard, Identity: s.identity, Session: s.id, Callback: leader.NewCallback(
		func(ctx context.Context, q question) (answer, error) { return s.answer(ctx, shard, q) })}
	for s.life.Err() == nil && !s.leaveIfRemoved(shard) {
		changed := s.router.Leader(shard).Changed
		_ = s.router.Do(s.life, shard, true, func(ctx context.Context, l broker.Leader) error { // requests report a shard that is down
			return errorOf(attachOp.Attempt(ctx, s.router, to, l, s.replay(shard)))
		})
		select {
		case <-s.life.Done():
		case <-changed:
		case <-time.After(reattachPause):
		}
	}
}

// leaveIfRemoved forgets a shard that the cluster no longer has. The session attaches anew to a later shard of that name.
func (s *Session) leaveIfRemoved(shard string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gateway.HasShard(shard) {
		return false
	}
	s.shards = slices.DeleteFunc(s.shards, func(name string) bool { return name == shard })
	return true
}

// replay returns the client state for a new leader: the lite subscriptions, and the last heartbeat unless the client has missed more than
// one.
func (s *Session) replay(shard string) attachRequest {
	r := attachRequest{Entry: s.gateway.opts.Host(s.router.Control())}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Age = time.Since(s.beatAt); r.Age < s.router.Catalog().Config().ClientExpiry/2 {
		r.Beat = s.beat
	}
	r.Lite = s.lite.replay(shard)
	return r
}
