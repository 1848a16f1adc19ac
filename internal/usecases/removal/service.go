package removal

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	// checkPeriod is the pause between two readings of a shard that is being removed.
	checkPeriod = time.Second
	// lastRefillPause is the longest pause between two attempts to give partitions new queues.
	lastRefillPause = time.Minute
	// quietTime is how long a closed shard must stay empty. A node that is in sync has what was committed 2 s ago, so by then no possible
	// leader of the shard would take a send.
	quietTime = 3 * time.Second
)

// server is the caller identity of the background work.
var server = &broker.Caller{Identity: broker.Identity{Protocol: admission.Rebalance}}

// Options are what the service needs of its node.
type Options struct {
	Control  *broker.Broker
	Manage   *manage.Service
	Operator func() operator.Client
	// Layout returns a copy of the layout, Save replaces that version, and the channel of Changed is closed at the next change.
	Layout    func() placement.Layout
	Save      func(context.Context, placement.Layout) error
	Changed   func() <-chan struct{}
	DrainTime func() time.Duration // how long producers may use their old routes
	Log       *slog.Logger
}

// Service removes shards. It is safe for concurrent use.
type Service struct {
	opts     Options
	changing sync.Mutex // held from reading the layout to storing the next one

	mu     sync.Mutex
	checks map[string]check // by shard
}

// check is the last reading of a shard that is being removed.
type check struct {
	of         placement.Removal
	left       []string
	blocked    bool // the shard was closed, and waiting a few seconds will not empty it
	arrivals   int64
	emptySince time.Time
}

// New creates a service.
func New(o Options) *Service { return &Service{opts: o, checks: map[string]check{}} }

// WriteBlockOf returns the write block that says which sends a shard refuses during its removal.
func WriteBlockOf(r placement.Removal) *config.WriteBlock {
	h := &config.WriteBlock{Removing: r.Since}
	if r.Closed {
		h.Topics = []string{"*"}
	}
	return h
}

// Remaining lists what the removal of a shard waits for; nil if the shard stays. Only the control shard's leader knows the details.
func (s *Service) Remaining(shard string) []string {
	target := s.opts.Layout().Find(shard)
	if target == nil || !target.Removal.Begun() {
		return nil
	}
	return s.lastCheck(target).left
}

func (s *Service) lastCheck(target *placement.Shard) check {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.checks[target.Name]; c.of == target.Removal {
		return c
	}
	return check{of: target.Removal, left: []string{"its contents are being counted"}}
}

// Run advances the removals until ctx ends. It is for the control shard's leader, and sleeps while there are none.
func (s *Service) Run(ctx context.Context) error {
	for refillPause := checkPeriod; ; {
		changed, checks := s.opts.Changed(), map[string]check{}
		var due <-chan time.Time
		for _, target := range s.opts.Layout().Shards {
			if target.Removal.Begun() {
				checks[target.Name], due = s.advance(ctx, &target), time.After(checkPeriod)
			}
		}
		if due != nil { // new queues must not be put on a shard that is being removed
			refillPause = checkPeriod
		} else if err := s.refill(ctx); err != nil {
			s.opts.Log.Warn("Kafka's partitions of a removed shard have no new queues yet; it is tried again", "error", err)
			due, refillPause = time.After(refillPause), min(2*refillPause, lastRefillPause)
		}
		s.mu.Lock()
		s.checks = checks
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			s.mu.Lock()
			defer s.mu.Unlock()
			clear(s.checks)
			return nil
		case <-changed:
		case <-due:
		}
	}
}

func (s *Service) refill(ctx context.Context) error {
	staying := s.opts.Layout().Names()
	if len(staying) == 0 { // the layout is not stored yet
		return nil
	}
	return s.opts.Control.Admin(server).RefillPartitions(ctx, staying)
}

// advance reads a shard, and closes or drops it if the time has come.
func (s *Service) advance(ctx context.Context, target *placement.Shard) check {
	if target.Removal.Resizing {
		return s.withdrawOrdered(ctx, target)
	}
	last, c := s.lastCheck(target), check{of: target.Removal}
	found, err := s.read(ctx, s.opts.Layout(), target.Name)
	c.left, c.arrivals = found.obstacles(target.Removal.Discard), found.Arrivals
	switch {
	case err != nil:
	case !target.Removal.Closed:
		if s.opts.Control.Records.Now().Sub(time.UnixMilli(target.Removal.Since)) >= s.opts.DrainTime() {
			err = s.change(ctx, target, s.close)
		}
		c.left = append(c.left, fmt.Sprintf("producers get %v to learn the new routes (shard-drain-time)", s.opts.DrainTime()))
	case len(c.left) > 0:
		c.blocked = found.Closed
	default:
		c.left, c.emptySince = []string{"nothing is left, and the last sends are awaited"}, time.Now()
		if found.Closed && !last.emptySince.IsZero() && last.arrivals == c.arrivals {
			c.emptySince = last.emptySince
		}
		if time.Since(c.emptySince) >= quietTime {
			if err = s.opts.Control.Records.WriteAll(ctx, found.inheritance()...); err == nil {
				err = s.change(ctx, target, s.drop)
			}
		}
	}
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("the removal of a shard waits; it is tried again", "shard", target.Name, "error", err)
		c.left = []string{err.Error()}
	}
	return c
}

// withdrawOrdered moves the ordered topics off all shards that are being removed. The removal of a shard continues after that.
func (s *Service) withdrawOrdered(ctx context.Context, target *placement.Shard) check {
	going, admin := leaving(s.opts.Layout()), s.opts.Control.Admin(server)
	topics := admin.OrderedOn(ctx, going)
	err := admin.WithdrawOrdered(ctx, topics, going)
	if len(topics) == 0 {
		err = s.change(ctx, target, s.beginDrain)
	}
	if err != nil {
		return check{of: target.Removal, left: []string{err.Error()}}
	}
	return check{of: target.Removal, left: []string{fmt.Sprintf("%d topics are moving their keys to other shards, in order", len(topics))}}
}

// leaving names the shards that are being removed.
func leaving(l placement.Layout) []string {
	l.Shards = slices.DeleteFunc(slices.Clone(l.Shards), func(s placement.Shard) bool { return !s.Removal.Begun() })
	return l.Names()
}

func (s *Service) beginDrain(ctx context.Context, l placement.Layout, shard string) error {
	removal := &l.Find(shard).Removal
	removal.Resizing, removal.Since = false, s.opts.Control.Records.Now().UnixMilli()
	return s.opts.Save(ctx, l)
}

// read lists the contents of a shard. The layout l says which shards are being removed.
func (s *Service) read(ctx context.Context, l placement.Layout, shard string) (contents, error) {
	found, err := contentsOp.On(ctx, s.opts.Manage, server, shard, struct{}{})
	l.Shards = slices.DeleteFunc(slices.Clone(l.Shards), func(s placement.Shard) bool { return s.Removal.Begun() })
	topics, _, _ := s.opts.Control.Registry.Topics()
	found.Permanent = append(pinned(topics, l.Names(), shard), found.Permanent...)
	return found, err
}

func (c *contents) obstacles(discard bool) []string {
	lines := slices.Concat(c.Permanent, c.Pending)
	if c.Consumed > 0 && !discard {
		lines = append(lines, fmt.Sprintf("retention still keeps %d consumed messages (--yes drops them)", c.Consumed))
	}
	return lines
}

// change takes a step of a removal, unless an operator has changed the removal since it was read.
func (s *Service) change(ctx context.Context, target *placement.Shard, step func(context.Context, placement.Layout, string) error) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	l := s.opts.Layout()
	if now := l.Find(target.Name); now == nil || now.Removal != target.Removal {
		return nil
	}
	return step(ctx, l, target.Name)
}

func (s *Service) close(ctx context.Context, l placement.Layout, shard string) error {
	l.Find(shard).Removal.Closed = true
	return s.opts.Save(ctx, l)
}

func (s *Service) drop(ctx context.Context, l placement.Layout, shard string) error {
	status, err := s.opts.Operator().Status(ctx)
	if err != nil {
		return err
	}
	for _, node := range status.Nodes {
		if slices.Contains(l.Find(shard).Nodes, node.Address) && !node.IsHealthy() {
			return fmt.Errorf("%s is not ready: start it, wait for it or remove it", node.Address)
		}
	}
	if err := s.opts.Manage.ForgetShard(ctx, server, shard); err != nil {
		return err
	}
	if err := s.opts.Save(ctx, l.Without(shard)); err != nil {
		return err
	}
	s.opts.Control.Audit.RecordCompleted(ctx, server, audit.Change{Action: "remove", Kind: "shard", Name: shard})
	return nil
}
