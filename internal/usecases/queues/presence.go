package queues

import (
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/leader"
)

// reportPause is the time between two signs of life of a node that uses queues.
const reportPause = nodeTimeout / 10

// presence is this node's side of [usage].
type presence struct {
	node    string
	started chan struct{} // wakes runPresence

	lock     chan struct{}  // held during a report; guards the following
	uses     map[uint64]use // by their serial numbers
	last     uint64
	outdated bool // the leader may have other values
}

// acquire begins a use, and returns its serial number. It fails if the leader refuses it or does not answer.
func (s *Service) acquire(ctx context.Context, key useKey, c Consumer) (uint64, error) {
	p := &s.presence
	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	p.last++
	now := use{Key: key, Serial: p.last, Consumer: c}
	if err := s.report(ctx, now); err != nil {
		return 0, err
	}
	p.uses[now.Serial] = now
	return now.Serial, nil
}

// release ends a use. If the leader does not answer, it learns of that with a later report.
func (s *Service) release(ctx context.Context, serial uint64) {
	p := &s.presence
	p.lock <- struct{}{}
	defer func() { <-p.lock }()
	ended := use{Key: p.uses[serial].Key, Serial: serial, Ended: true}
	delete(p.uses, serial)
	if !p.outdated { // else many connections would wait in turn for a leader that is missing
		_ = s.report(ctx, ended)
	}
}

// markActive records that a consumer is the single active one, so that the next leader learns it.
func (p *presence) markActive(serial uint64) {
	p.lock <- struct{}{}
	defer func() { <-p.lock }()
	one := p.uses[serial]
	one.Active = true
	p.uses[serial] = one
}

// report sends changes, after all other uses if the leader needs those. REQUIRES: presence.lock.
func (s *Service) report(ctx context.Context, changes ...use) (err error) {
	p, to := &s.presence, leader.Target{Shard: s.opts.Router.Control(), Identity: admission.ServerIdentity()}
	for known := false; !known && err == nil; p.outdated = !known {
		if p.outdated {
			_, err = reportOp.Call(ctx, s.opts.Router, to, report{p.node, true, slices.Collect(maps.Values(p.uses))})
		}
		if err == nil {
			known, err = reportOp.Call(ctx, s.opts.Router, to, report{p.node, false, changes})
		}
	}
	select {
	case p.started <- struct{}{}:
	default:
	}
	return err
}

// runPresence tells the leader regularly that this node is alive, while the node uses queues.
func (s *Service) runPresence(ctx context.Context) {
	p := &s.presence
	for {
		select {
		case <-p.started:
		case <-ctx.Done():
			return
		}
		if !period.Sleep(ctx, reportPause) {
			return
		}
		p.lock <- struct{}{}
		if len(p.uses) > 0 || p.outdated {
			_ = s.report(ctx) // the next round tries again
		}
		<-p.lock
	}
}
