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

// server is the caller of the work in the background.
var server = &broker.Caller{Identity: broker.Identity{Protocol: admission.Rebalance}}

// Options are what the service needs of its node.
type Options struct {
	Control  *broker.Broker
	Manage   *manage.Service
	Operator func() operator.Client
	// Layout returns a copy of the layout, Save replaces that version, and the channel of Changed is closed at the next change.
	Layout     func() placement.Layout
	Save       func(context.Context, placement.Layout) error
	Changed    func() <-chan struct{}
	KeepsOrder func() bool          // whether ordered topics leave a shard by a resize
	DrainTime  func() time.Duration // how long producers may use their old routes
	Log        *slog.Logger
}

// Service removes shards. Any goroutine may use it.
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

// New makes a service.
func New(o Options) *Service { return &Service{opts: o, checks: map[string]check{}} }

// HoldOf says which sends a shard refuses during its removal.
func HoldOf(r placement.Removal) *config.Hold {
	h := &config.Hold{Removing: r.Since}
	if r.Closed {
		h.Topics = []string{"*"}
	}
	return h
}

// Remaining lists what the removal of a shard waits for; nil if the shard stays. Only the control shard's leader knows the details.
func (s *Service) Remaining(shard string) []string {
	place := s.opts.Layout().Find(shard)
	if place == nil || !place.Removal.Begun() {
		return nil
	}
	return s.lastCheck(place).left
}

func (s *Service) lastCheck(place *placement.Shard) check {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.checks[place.Name]; c.of == place.Removal {
		return c
	}
	return check{of: place.Removal, left: []string{"its contents are being counted"}}
}

// Run advances the removals until ctx ends. It is for the control shard's leader, and sleeps while there are none.
func (s *Service) Run(ctx context.Context) error {
	for refillPause := checkPeriod; ; {
		changed, checks := s.opts.Changed(), map[string]check{}
		var due <-chan time.Time
		for _, place := range s.opts.Layout().Shards {
			if place.Removal.Begun() {
				checks[place.Name], due = s.advance(ctx, &place), time.After(checkPeriod)
			}
		}
		if due != nil { // new queues must not land on a shard that goes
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
func (s *Service) advance(ctx context.Context, place *placement.Shard) check {
	if place.Removal.Resizing {
		return s.withdrawOrdered(ctx, place)
	}
	last, c := s.lastCheck(place), check{of: place.Removal}
	found, err := s.read(ctx, s.opts.Layout(), place.Name)
	c.left, c.arrivals = found.obstacles(place.Removal.Discard), found.Arrivals
	switch {
	case err != nil:
	case !place.Removal.Closed:
		if s.opts.Control.Records.Now().Sub(time.UnixMilli(place.Removal.Since)) >= s.opts.DrainTime() {
			err = s.change(ctx, place, s.close)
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
				err = s.change(ctx, place, s.drop)
			}
		}
	}
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("the removal of a shard waits; it is tried again", "shard", place.Name, "error", err)
		c.left = []string{err.Error()}
	}
	return c
}

// withdrawOrdered has the ordered topics leave all shards that go. Then the removal of a shard goes on.
func (s *Service) withdrawOrdered(ctx context.Context, place *placement.Shard) check {
	going, admin := leaving(s.opts.Layout()), s.opts.Control.Admin(server)
	topics := admin.OrderedOn(going)
	err := admin.WithdrawOrdered(ctx, topics, going)
	if len(topics) == 0 {
		err = s.change(ctx, place, s.beginDrain)
	}
	if err != nil {
		return check{of: place.Removal, left: []string{err.Error()}}
	}
	return check{of: place.Removal, left: []string{fmt.Sprintf("%d ordered topics are moving their keys to other shards", len(topics))}}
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

// read lists the contents of a shard, in a layout that says which shards go.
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
func (s *Service) change(ctx context.Context, place *placement.Shard, step func(context.Context, placement.Layout, string) error) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	l := s.opts.Layout()
	if now := l.Find(place.Name); now == nil || now.Removal != place.Removal {
		return nil
	}
	return step(ctx, l, place.Name)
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
		if slices.Contains(l.Find(shard).Nodes, node.Address) && !node.Counts() {
			return fmt.Errorf("%s is not ready: start it, wait for it or remove it", node.Address)
		}
	}
	if err := s.opts.Manage.ForgetShard(ctx, server, shard); err != nil {
		return err
	}
	if err := s.opts.Save(ctx, l.Without(shard)); err != nil {
		return err
	}
	s.opts.Control.Audit.Note(ctx, server, audit.Change{Action: "remove", Kind: "shard", Name: shard})
	return nil
}
