package kafka

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// idleGroups has the unused groups that will expire with their offsets, so that a restart or a new coordinator does not begin their
// retention anew. The next use of a group deletes its row. A group in use has none, so its commits write nothing here.
var idleGroups = records.Table[idleGroup]("kafka-idle-groups")

// idleGroup is part of the on-disk format.
type idleGroup struct {
	ID    uint64    `json:"id,string"`
	Since time.Time `json:"since"`
}

// maxExpiryWait bounds how long a new group waits for the expiry of others.
const maxExpiryWait = 3 * time.Second

// expiry is the coordinator's knowledge of the groups that may expire. The zero value is ready for use.
type expiry struct {
	expired atomic.Int64

	mu     sync.Mutex // guards the following, and each groupUse
	groups map[string]*groupUse
	wanted chan struct{} // has a value while a new group waits for a sweep
	swept  chan struct{} // closed at the end of the next sweep; nil while nobody waits
}

// groupUse records the use of a group.
type groupUse struct {
	requests   int           // that are under way
	last       time.Time     // of the last use, or when this coordinator first saw the group
	stored     bool          // idleGroups has the time of the last use
	hasOffsets bool          // at the last sweep, and there was no use since
	claim      chan struct{} // not nil while a sweep writes for the group; closed afterwards
}

// of returns the use of a group, which begins now if it is new. REQUIRES: mu.
func (e *expiry) of(group string) (_ *groupUse, isNew bool) {
	if u := e.groups[group]; u != nil {
		return u, false
	}
	if e.groups == nil {
		e.groups = map[string]*groupUse{}
	}
	e.groups[group] = &groupUse{last: time.Now()}
	return e.groups[group], true
}

// useGroup begins a join or a commit. The group does not expire until done is called, and its retention begins anew then.
// At max-groups, a new group first waits for the expiry of others.
func (s *Server) useGroup(ctx context.Context, group string) (done func()) {
	if g, exists := s.catalog.Group(group); exists && !g.Expires() {
		return func() {}
	}
	e := &s.expiry
	e.mu.Lock()
	u, _ := e.of(group)
	u.requests++
	claim := u.claim
	e.mu.Unlock()
	if claim != nil {
		select {
		case <-claim:
		case <-ctx.Done():
		}
	}
	if _, idle := idleGroups.Get(s.opts.Records, group); idle {
		_ = s.opts.Records.Write(ctx, idleGroups.Delete(group)) // otherwise the next use or sweep corrects the row
	}
	if _, exists := s.catalog.Group(group); !exists && s.opts.Manage.AtGroupLimit() {
		s.awaitExpiry(ctx)
	}
	return func() {
		g, _ := s.catalog.Group(group)
		e.mu.Lock()
		defer e.mu.Unlock()
		u.requests--
		u.last, u.stored, u.hasOffsets = time.Now(), false, false
		if u.requests == 0 && u.claim == nil && !g.Expires() {
			delete(e.groups, group)
		}
	}
}

// sweepRequests returns the channel by which new groups ask for a sweep.
func (e *expiry) sweepRequests() chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.wanted == nil {
		e.wanted = make(chan struct{}, 1)
	}
	return e.wanted
}

// awaitExpiry asks for a sweep, and waits until that has ended or a new group is possible.
func (s *Server) awaitExpiry(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxExpiryWait)
	defer cancel()
	e := &s.expiry
	e.mu.Lock()
	if e.swept == nil {
		e.swept = make(chan struct{})
	}
	swept := e.swept
	e.mu.Unlock()
	select {
	case e.sweepRequests() <- struct{}{}:
	default:
	}
	for changed := s.catalog.Changed(); s.opts.Manage.AtGroupLimit(); changed = s.catalog.Changed() {
		select {
		case <-changed:
		case <-swept:
			return
		case <-ctx.Done():
			return
		}
	}
}

// beginSweep returns the function that wakes the new groups that wait for a sweep now.
func (e *expiry) beginSweep() (end func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	swept := e.swept
	e.swept = nil
	return func() {
		if swept != nil {
			close(swept)
		}
	}
}

// forget drops what is known of the groups that are not in use, except those to keep.
func (e *expiry) forget(keep map[string]uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, u := range e.groups {
		if _, kept := keep[name]; !kept && u.requests == 0 {
			delete(e.groups, name)
		}
	}
}

// ExpiredGroups is the number of unused groups that this node has deleted.
func (s *Server) ExpiredGroups() int64 { return s.expiry.expired.Load() }
