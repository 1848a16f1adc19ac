package spooling

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/spool"
)

// Options are the dependencies of a [Service].
type Options struct {
	Router   *leader.Router
	Spool    *spool.Spool
	Self     string                    // this node's address
	Nodes    func() map[string]uint64  // the members' IDs by address, 0 for one that is not heard; not called on a single server
	IsMember func() bool               // false after this node's removal; nil on a single server
	Descends func(cluster string) bool // says whether this cluster has that ID, or comes from it by takeovers or a restore
	Limit    func() int64              // spool-bytes
	Log      *slog.Logger              // may be nil
}

// Service is the spool of a node. It is safe for concurrent use.
type Service struct {
	opts    Options
	router  *leader.Router
	catalog *broker.Broker
	wake    chan struct{} // sends are queued

	mu      sync.Mutex // guards the following; never held during I/O
	queue   []send
	queued  int // bytes, also of the sends that are being written
	stopped bool
	absent  map[string]absence // by shard
	drains  map[string]*drain  // by shard, while it has files
	totals  sample.Spool       // only the counters and the last refusal
}

// New creates a service, and adds its operations to the router.
func New(o Options) *Service {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	s := &Service{opts: o, router: o.Router, catalog: o.Router.Catalog(), wake: make(chan struct{}, 1), absent: map[string]absence{}, drains: map[string]*drain{}}
	leader.Handle(s.router, deliverOp, s.serveDelivery)
	s.handleReports()
	return s
}

// Run writes and drains the spool until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.watchControl(ctx) })
	for {
		for _, shard := range s.startDrains() {
			running.Go(func() { s.drain(ctx, shard) })
		}
		select {
		case <-s.wake:
			s.write(s.take(false))
		case <-ctx.Done():
			s.write(s.take(true))
			return nil
		}
	}
}

// electionTime is how long a shard may be without a leader before sends stop waiting for one.
const electionTime = time.Second

// absence is a period during which a shard has no leader.
type absence struct {
	changed <-chan struct{} // tells this one from the next
	since   time.Time
}

// absentFor is how long this node has known that a shard has no leader; negative if it has one.
func (s *Service) absentFor(shard string) time.Duration {
	l := s.router.Leader(shard)
	if l.ID != 0 {
		return -1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a, ok := s.absent[shard]
	if !ok || a.changed != l.Changed {
		a = absence{l.Changed, time.Now()}
		s.absent[shard] = a
	}
	return time.Since(a.since)
}

// watchControl records when the control shard loses its leader, so that the first send on a node that was cut off long ago does not wait.
func (s *Service) watchControl(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.router.Leader(s.router.Control()).Changed
		s.absentFor(s.router.Control())
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// CutOff implements [spooled.Keeper].
func (s *Service) CutOff(shard string) bool {
	if d := s.absentFor(shard); d >= 0 {
		return d >= electionTime || s.absentFor(s.router.Control()) >= electionTime
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.drains[shard]
	return d != nil && d.unreachable
}

// Isolated reports whether this node knows no leader of any shard.
func (s *Service) Isolated() bool {
	return !slices.ContainsFunc(s.router.Shards(), func(shard string) bool { return s.router.Leader(shard).ID != 0 })
}

// Sample is the state of this node's spool.
func (s *Service) Sample() sample.Spool {
	files := s.opts.Spool.Files()
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.totals
	for _, f := range files {
		all.Waiting, all.Bytes = all.Waiting+f.Messages, all.Bytes+f.Bytes
		if d := s.drains[f.Shard]; d != nil {
			all.Problem = cmp.Or(all.Problem, d.problem)
			if d.id == f.ID {
				all.Waiting -= min(d.next, f.Messages)
			}
		}
	}
	return all
}
