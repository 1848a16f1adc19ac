package ratelimiter

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/group"
)

const (
	// burst is the period for which a limit accumulates unused tokens.
	burst = time.Second
	// forgetAfter is how long an unused limiter is kept, and how long a delay is reported.
	forgetAfter = 10 * time.Minute
)

// Service enforces the rate limits of one shard. It is safe for concurrent use.
type Service struct {
	store *store.Store
	node  *Node

	shards, shardsAt atomic.Int64 // the number of shards, and when it was read
	readers          atomic.Int64 // limiters of reads
	generation       atomic.Int64 // grows when limiters are dropped

	mu       sync.RWMutex
	limiters map[subject]*limiter
}

// New creates the limits of a shard.
func New(st *store.Store, node *Node) *Service {
	return &Service{store: st, node: node, limiters: map[subject]*limiter{}}
}

// subject identifies the topic, group or user that a limiter applies to.
type subject struct {
	kind, name string
	reads      bool
}

// The kinds of subjects.
const (
	topicKind = "topic"
	groupKind = "group"
	userKind  = "user"
)

// The buckets of a limiter.
const (
	messageBucket = iota
	byteBucket
	paceBucket // of degradation
)

var bucketNames = [...]string{limitconfig.Messages, limitconfig.Bytes, limitconfig.Degradation}

// limiter is the buckets of one subject.
type limiter struct {
	subject

	mu      sync.Mutex
	buckets [len(bucketNames)]bucket
	used    time.Duration
	load    load // of a topic

	// The following fields are used only for limits on reads.
	group        *group.Group  // whose attributes the rates are from
	blockedUntil time.Duration // the time until which readers are blocked
	cause        *bucket       // the bucket that blocks the readers
}

func (l *limiter) setRate(now time.Duration, r limitconfig.Rate) {
	l.buckets[messageBucket].SetRate(now, r.MessagesPerSecond())
	l.buckets[byteBucket].SetRate(now, float64(r.Bytes))
}

func (l *limiter) setShards(n int64) {
	l.buckets[messageBucket].shards, l.buckets[byteBucket].shards = n, n
}

// longest returns the bucket whose debt is paid last, and when. The index is valid only if there is a debt.
func (l *limiter) longest(now time.Duration) (index int, wait time.Duration) {
	for i := range l.buckets {
		if w := l.buckets[i].Wait(now); w > wait {
			index, wait = i, w
		}
	}
	return index, wait
}

func (l *limiter) take(now time.Duration, messages, bytes int) {
	l.buckets[messageBucket].take(now, messages)
	l.buckets[byteBucket].take(now, bytes)
	l.buckets[paceBucket].take(now, weight(messages, bytes))
}

// find returns a subject's limiter, or nil.
func (s *Service) find(of subject) *limiter {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.limiters[of]
}

// limiter finds or creates a subject's limiter.
func (s *Service) limiter(of subject, now time.Duration) *limiter {
	if l := s.find(of); l != nil {
		return l
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.limiters[of]
	if l == nil {
		l = &limiter{subject: of, used: now, buckets: [...]bucket{newBucket(burst), newBucket(burst), newBucket(paceTick)}}
		s.limiters[of] = l
		if of.reads {
			s.readers.Add(1)
		}
	}
	return l
}

// shardCount is the number of the cluster's shards, at most a second old.
func (s *Service) shardCount(now time.Duration) int64 {
	if at := s.shardsAt.Load(); at == 0 || now-time.Duration(at) > time.Second {
		n := 1
		if names := s.store.Config().Shards; names != nil {
			n = len(names())
		}
		s.shards.Store(int64(n))
		s.shardsAt.Store(int64(now))
	}
	return s.shards.Load()
}

// Tidy drops the limiters that have been unused for long and owe nothing.
func (s *Service) Tidy() {
	now := s.node.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for of, l := range s.limiters {
		l.mu.Lock()
		_, debt := l.longest(now)
		idle := now-l.used > forgetAfter && debt == 0
		l.mu.Unlock()
		if !idle {
			continue
		}
		delete(s.limiters, of)
		s.generation.Add(1)
		if of.reads {
			s.readers.Add(-1)
		}
	}
}

// Slowed lists the topics, groups and users that a limit has recently delayed, in the order of [sample.Reading.Slowed].
func (s *Service) Slowed() (list []sample.Slowed) {
	now, shard := s.node.now(), s.store.Config().Name
	s.mu.RLock()
	for _, l := range s.limiters {
		l.mu.Lock()
		for i := range l.buckets {
			if b, d := &l.buckets[i], &l.buckets[i].delays; d.last != 0 && now-d.last <= forgetAfter {
				list = append(list, sample.Slowed{
					Kind: l.kind, Name: l.name, Limit: bucketNames[i], Reads: l.reads, Shard: shard, Share: int64(math.Ceil(b.Rate() / float64(b.shards))),
					Since: s.node.timeOf(d.since), Last: s.node.timeOf(d.last), Delayed: d.delayed, Refused: d.refused, Dropped: d.dropped, Waited: d.waited,
				})
				if i == messageBucket {
					list[len(list)-1].SharePerHour = limitconfig.HourlyShare(b.Rate(), b.shards)
				}
			}
		}
		l.mu.Unlock()
	}
	s.mu.RUnlock()
	slices.SortFunc(list, func(a, b sample.Slowed) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(order(a.Reads), order(b.Reads)), cmp.Compare(a.Limit, b.Limit))
	})
	return list
}

func order(reads bool) int {
	if reads {
		return 1
	}
	return 0
}
