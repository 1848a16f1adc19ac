package ratelimiter

import (
	"math/rand/v2"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/topic"
)

// Readers in debt are all delayed for one extra round, and return in random order. Otherwise the reader that has just been served would
// take each token as it arrives, and the other queues would starve.
const (
	round  = 100 * time.Millisecond
	jitter = 5 * time.Millisecond
)

// Allow implements [readgate.Gate]. REQUIRES: the state lock.
func (s *Service) Allow(r readgate.Reader) (g readgate.Grant) {
	if a := r.Group.Attributes; len(a) > 0 && (a[limitconfig.Messages] != "" || a[limitconfig.Bytes] != "") {
		now := s.node.now()
		l := s.limiter(subject{groupKind, r.Group.Name, true}, now)
		l.mu.Lock()
		if l.group != r.Group {
			l.group = r.Group
			l.setRate(now, limitconfig.RateOf(a))
		}
		l.allow(&g, now, s.shardsOf(r.Topic, now))
		l.mu.Unlock()
	} else if s.readers.Load() > 0 {
		s.clearLimiter(subject{groupKind, r.Group.Name, true})
	}
	if rate := s.userRate(r.User); rate == (limitconfig.Rate{}) {
		if r.User != "" && s.readers.Load() > 0 {
			s.clearLimiter(subject{userKind, r.User, true})
		}
	} else if g.Wait == 0 {
		now := s.node.now()
		l := s.limiter(subject{userKind, r.User, true}, now)
		l.mu.Lock()
		l.setRate(now, rate)
		l.allow(&g, now, s.shardsOf(r.Topic, now))
		l.mu.Unlock()
	}
	return g
}

// clearLimiter clears the limiter of a limit that has been removed. Otherwise the unlimited reads would become a debt of the next limit.
func (s *Service) clearLimiter(of subject) {
	if l := s.find(of); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.group = nil
		l.setRate(0, limitconfig.Rate{})
	}
}

// allow narrows a grant. REQUIRES: mu.
func (l *limiter) allow(g *readgate.Grant, now time.Duration, shards int64) {
	l.used = now
	l.setShards(shards)
	if i, debt := l.longest(now); debt > 0 && now >= l.blockedUntil {
		wait := min(debt+round, time.Second) // the limit may be raised meanwhile
		l.blockedUntil, l.cause = now+wait, &l.buckets[i]
		l.cause.delays.waited += wait
	}
	if now < l.blockedUntil {
		l.cause.delays.record(now)
		l.cause.delays.delayed++
		g.Wait = l.blockedUntil - now + rand.N(jitter)
		return
	}
	if b := &l.buckets[messageBucket]; b.Rate() > 0 && (g.Max == 0 || g.Max > b.available(now)) {
		g.Max = b.available(now)
	}
}

// Delivered implements [readgate.Gate].
func (s *Service) Delivered(r readgate.Reader, d readgate.Delivery) {
	if s.readers.Load() == 0 {
		return
	}
	s.charge(subject{groupKind, r.Group.Name, true}, d.Messages, d.Bytes)
	if r.User != "" {
		s.charge(subject{userKind, r.User, true}, d.Messages, d.Bytes)
	}
}

func (s *Service) charge(of subject, messages, bytes int) {
	l := s.find(of)
	if l == nil {
		return
	}
	now := s.node.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.take(now, messages, bytes)
}

// userRate is a user's limit. REQUIRES: the state lock.
func (s *Service) userRate(user string) limitconfig.Rate {
	if user == "" {
		return limitconfig.Rate{}
	}
	return (&admission.State{Records: s.store.Records}).LimitOf(user)
}

// shardsOf is the number of shards that have a topic's queues.
func (s *Service) shardsOf(t *topic.Topic, now time.Duration) int64 {
	if t != nil && t.Attributes[entry.AttributeShard] != "" {
		return 1
	}
	return s.shardCount(now)
}
