package spooling

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/spool"
)

// leaderPollInterval is the interval between checks for a leader, and errorPause is the pause after a failed delivery.
const leaderPollInterval, errorPause = 100 * time.Millisecond, time.Second

var deliverOp = leader.Op[*spooled.Delivery, spooled.Spool]{Name: "deliver-spool", Repeatable: true}

// drain is the state of the delivery of one shard's spool files.
type drain struct {
	id          string // of the file that is being delivered
	next        int64  // in it
	problem     string // of the last attempt
	failed      bool   // the last attempt; only the first failure in a row is logged
	unreachable bool   // it has not reached the leader that this node knows
}

func (s *Service) serveDelivery(ctx context.Context, at leader.Shard, d *spooled.Delivery) (spooled.Spool, error) {
	if d.Spool.Shard != at.Name && slices.Contains(s.router.Shards(), d.Spool.Shard) {
		return spooled.Spool{}, refusal.New(refusal.Unavailable, "node %s does not know shard %s yet", d.Spool.Node, d.Spool.Shard)
	}
	return at.Spooled.Deliver(ctx, s.catalog.Spooled, d)
}

// destination is the shard that gets the messages for a shard: the control shard if that one was removed.
func (s *Service) destination(shard string) string {
	if slices.Contains(s.router.Shards(), shard) {
		return shard
	}
	return s.router.Control()
}

// startDrains registers the shards that have files and no drain, and returns them.
func (s *Service) startDrains() (shards []string) {
	files := s.opts.Spool.Files()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range files {
		if s.drains[f.Shard] == nil {
			s.drains[f.Shard], shards = new(drain), append(shards, f.Shard)
		}
	}
	return shards
}

func (s *Service) update(shard string, change func(*drain)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s.drains[shard])
}

// drain delivers the files of a shard in their order, until none is left or ctx ends.
func (s *Service) drain(ctx context.Context, shard string) {
	s.opts.Log.Warn("messages of available topics wait on this node's disk for a leader", "shard", shard)
	for pause := time.Duration(0); period.Sleep(ctx, pause); {
		pause = leaderPollInterval
		if s.router.Leader(s.destination(shard)).ID == 0 {
			continue
		}
		left, err := s.deliverOldest(ctx, shard)
		if ctx.Err() != nil || !left {
			break
		}
		pause = 0
		if err != nil {
			pause = errorPause
			s.recordProblem(shard, err)
		}
	}
	s.mu.Lock()
	delete(s.drains, shard)
	s.mu.Unlock()
	s.signal() // a file may have been made meanwhile
}

func (s *Service) recordProblem(shard string, err error) {
	known := false
	s.update(shard, func(d *drain) {
		known, d.problem, d.unreachable = d.failed, err.Error(), refusal.NotExecuted(err) || refusal.OutcomeUnknown(err)
		d.failed = true
	})
	if !known {
		s.opts.Log.Warn("the spool is not delivered yet; that is tried again", "shard", shard, "error", err)
	}
}

// deliverOldest delivers a shard's oldest file, and removes it. left is false if there was none.
func (s *Service) deliverOldest(ctx context.Context, shard string) (left bool, err error) {
	file, ok := s.opts.Spool.Seal(shard)
	if !ok {
		return false, nil
	}
	done, err := Deliver(s.opts.Spool, file, s.opts.Self, func(d *spooled.Delivery) (spooled.Spool, error) {
		done, err := s.deliver(ctx, d)
		if err == nil {
			s.update(shard, func(d *drain) { *d = drain{id: file.ID, next: done.Next()} })
		}
		return done, err
	})
	if err != nil {
		return true, err
	}
	if err := s.opts.Spool.Remove(file.ID, done.Lost > 0); err != nil {
		return true, err
	}
	s.recordFileRemoved(&done)
	return true, nil
}

func (s *Service) deliver(ctx context.Context, d *spooled.Delivery) (spooled.Spool, error) {
	return deliverOp.Call(ctx, s.router, leader.Target{Shard: s.destination(d.Spool.Shard), Identity: admission.ServerIdentity()}, d)
}

// Deliver hands the messages of a node's sealed file to a leader, from wherever that asks, and returns the leader's last record.
func Deliver(files *spool.Spool, file spool.Info, node string, deliver func(*spooled.Delivery) (spooled.Spool, error)) (done spooled.Spool, err error) {
	at := cursor{spool: files, file: file}
	defer at.close()
	for err == nil && done.Next() < file.Messages {
		d := &spooled.Delivery{Spool: describe(file, node), From: done.Next()}
		if d.First, d.Messages, err = at.read(d.From); err == nil {
			done, err = deliver(d)
		}
	}
	return done, err
}

func describe(f spool.Info, node string) spooled.Spool {
	return spooled.Spool{ID: f.ID, Node: node, Shard: f.Shard, Began: f.Began.UTC(), Kept: f.Messages}
}

// recordFileRemoved counts and logs a spool file that has been removed.
func (s *Service) recordFileRemoved(done *spooled.Spool) {
	if done.Kept == 0 {
		return
	}
	log := s.opts.Log.Info
	s.mu.Lock()
	s.totals.Delivered, s.totals.Refused = s.totals.Delivered+done.Delivered, s.totals.Refused+done.Refused+done.Lost
	if done.Delivered < done.Kept {
		log, s.totals.RefusedAt, s.totals.Refusal = s.opts.Log.Error, time.Now(), append(done.Refusals, "the file is damaged")[0]
	}
	s.mu.Unlock()
	log("a spool is delivered", "shard", done.Shard, "kept", done.Kept, "delivered", done.Delivered, "refused", done.Refused, "lost", done.Lost, "refusals", done.Refusals)
}
