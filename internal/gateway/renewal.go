package gateway

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/message"
)

// The session that has delivered a message renews its lease. The log decides whether a renewal counts, so the session need not hear of an
// acknowledgement or a change of the invisible time that goes through another node. A session without the client's telemetry stream cannot
// tell whether the client lives, so it leaves that to the leader.

const (
	// DefaultLease is the invisible time of a request with Renew that names none.
	DefaultLease = 20 * time.Second

	maxRenewal    = 3 * time.Hour   // after which a message comes again although its session lives
	renewalsEach  = 4               // rounds in the time of a lease, so that a lease outlasts an election
	renewCallTime = 5 * time.Second // how long one shard may delay a round
	renewBatch    = 1024            // receipts in one call
)

type renewRequest struct {
	Receipts []popping.Receipt
	Lease    time.Duration
	Member   string // if set, the leases are renewed only while this client is a member of their groups
	Closed   bool   `cbor:",omitempty"` // the connection that delivered them has ended
}

var renewLeasesOp = leader.Op[renewRequest, []bool]{Name: "renew-leases", Repeatable: true}

var errRenewWithoutPeer = refusal.New(refusal.InvalidParameter, "only a session with a connection can have leases renewed")

// leaseKey identifies one delivery of a message.
type leaseKey struct {
	shard, group, topic, lite string
	kind                      popping.Kind
	queue                     int32
	time                      int64
	offset                    message.QueueOffset
}

func keyOf(r *popping.Receipt) leaseKey {
	return leaseKey{string(r.Broker), string(r.Group), string(r.Topic), r.Lite, r.Kind, r.Queue, r.Time, r.Base}
}

type lease struct {
	receipt   popping.Receipt
	delivered time.Time
	unlimited bool // maxRenewal does not apply: the consumers of work queues have a timeout of their own
	missed    int  // rounds in a row in which the client was absent
}

// leases is the set of leases that a session renews. The session's lock guards it.
type leases struct {
	all      map[leaseKey]lease      // nil: no goroutine renews them
	length   time.Duration           // of the last receive
	member   string                  // likewise
	receives map[*atomic.Bool]string // the running receives with their groups; the flag says that the client has left
}

func (g *Gateway) handleRenewals() {
	handle(g, renewLeasesOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r renewRequest) ([]bool, error) {
		presence := clients.Present
		if r.Member != "" && len(r.Receipts) > 0 {
			presence = b.Clients.Presence(string(r.Receipts[0].Group), r.Member)
		}
		switch {
		// Only a stream beside the ended connection shows that a balancer has closed it. Otherwise the client may have given up on the answer.
		case presence == clients.Absent, presence == clients.Heard && r.Closed:
			return nil, nil
		case presence == clients.Left:
			return make([]bool, len(r.Receipts)), b.Release(ctx, c, r.Receipts...)
		}
		return b.Renew(ctx, c, r.Receipts, r.Lease)
	})
}

// watchDeparture returns a flag that is set if the client leaves a group before done is called.
func (s *Session) watchDeparture(group []byte) (left *atomic.Bool, done func()) {
	left = new(atomic.Bool)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leases.receives == nil {
		s.leases.receives = map[*atomic.Bool]string{}
	}
	s.leases.receives[left] = string(group)
	return left, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.leases.receives, left)
	}
}

// keep accepts the messages of a receive, and starts their renewal if the request asks for it. It returns false if the client has left the group
// since the receive began, or the session has ended.
func (s *Session) keep(r *popping.Request, got *broker.Received, left *atomic.Bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil || left.Load() {
		return false
	}
	if !r.Renew {
		return true
	}
	s.leases.length, s.leases.member = time.Duration(r.Invisible)*time.Millisecond, r.Member
	if s.leases.all == nil {
		s.leases.all = map[leaseKey]lease{}
		s.running.Go(s.gateway.opts.Log, func() { s.RenewLeases(s.life) })
	}
	now := time.Now()
	for i := range got.Messages {
		receipt := &got.Messages[i].Receipt
		receipt.Flags |= popping.Renewed
		s.leases.all[keyOf(receipt)] = lease{receipt: *receipt, delivered: now, unlimited: r.WorkQueue}
	}
	return true
}

// settled forgets the deliveries of messages that the client is done with.
func (s *Session) settled(receipts ...popping.Receipt) {
	s.gateway.attempts.forget(receipts)
	if s.peer == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := 0; i < len(receipts) && len(s.leases.all) > 0; i++ {
		delete(s.leases.all, keyOf(&receipts[i]))
	}
}

// HasLeases reports whether the session renews leases.
func (s *Session) HasLeases() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.leases.all) > 0
}

// RenewLeases runs until a round finds no lease, or ctx ends. An open session runs it by itself. After Close it renews the leases of a
// [popping.Request.Member] that goes on through other connections.
func (s *Session) RenewLeases(ctx context.Context) {
	for {
		s.mu.Lock()
		length := s.leases.length
		s.mu.Unlock()
		if !period.Sleep(ctx, length/renewalsEach) {
			return
		}
		s.mu.Lock()
		due := s.leases.due(time.Now())
		idle, member := s.leases.all == nil, s.leases.member
		if s.life.Err() == nil && s.beat != nil && !s.beat.IfAbsent { // the session has the telemetry stream
			member = ""
		}
		s.mu.Unlock()
		if idle {
			return
		}
		leader.Each(slices.Collect(maps.Keys(due)), func(shard string) (none, error) {
			return none{}, s.renew(ctx, shard, due[shard], length, member) // after an error the next round tries again
		})
	}
}

// due returns the receipts to renew, by shard. It spares those delivered within the last round, and drops those that have reached maxRenewal,
// or have ended in the client's absence.
func (l *leases) due(now time.Time) map[string][]popping.Receipt {
	byShard := map[string][]popping.Receipt{}
	for key, one := range l.all {
		switch age := now.Sub(one.delivered); {
		case age >= maxRenewal && !one.unlimited, one.missed >= renewalsEach:
			delete(l.all, key)
		case age >= l.length/renewalsEach:
			byShard[key.shard] = append(byShard[key.shard], one.receipt)
		}
	}
	if len(l.all) == 0 {
		l.all = nil
	}
	return byShard
}

// renew extends leases of one shard, and forgets those that have ended. See renewRequest for member.
func (s *Session) renew(ctx context.Context, shard string, receipts []popping.Receipt, length time.Duration, member string) error {
	ctx, cancel := context.WithTimeout(ctx, renewCallTime)
	defer cancel()
	for some := range slices.Chunk(receipts, renewBatch) {
		running, err := callDetached(ctx, s, renewLeasesOp, shard, renewRequest{some, length, member, s.life.Err() != nil})
		if err != nil {
			return err
		}
		for i := range min(len(running), len(some)) {
			if !running[i] {
				s.settled(some[i])
			}
		}
		if member != "" {
			s.recordAbsence(some, len(running) == 0)
		}
	}
	return nil
}

// recordAbsence counts the rounds in which the leader has not found the client. Its stream may be between two connections.
func (s *Session) recordAbsence(receipts []popping.Receipt, absent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range receipts {
		key := keyOf(&receipts[i])
		if one, ok := s.leases.all[key]; ok {
			one.missed++
			if !absent {
				one.missed = 0
			}
			s.leases.all[key] = one
		}
	}
}

// leaveGroup ends the client's receives in a group, and returns the receipts that the session was renewing there.
func (s *Session) leaveGroup(group string) (receipts []popping.Receipt) {
	if s.peer == nil || group == "" {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for left, of := range s.leases.receives {
		if of == group {
			left.Store(true)
		}
	}
	for key, one := range s.leases.all {
		if key.group == group {
			receipts = append(receipts, one.receipt)
			delete(s.leases.all, key)
		}
	}
	return receipts
}
