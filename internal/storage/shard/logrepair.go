package shard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// Damage that stays pending is tried again after a pause that doubles between these bounds.
const minRepairPause, maxRepairPause = 250 * time.Millisecond, 4 * time.Second

// Peer is another replica, from which damaged parts of the log are fetched.
type Peer struct {
	commitlog.Peer
	// Record returns the result of [Shard.RecordForPeer] there.
	Record func(ctx context.Context, at entry.Location) ([]byte, error)
}

// logRepair is the state of the repairs of a shard's log.
type logRepair struct {
	peers    atomic.Pointer[func() []Peer]
	folding  atomic.Int64 // the end of a committed entry that has waited for its repair before it was folded
	reported sync.Map     // the spans of the losses that were logged
}

// SetPeers tells the shard how to reach all other replicas. Until then a replica can neither fetch damaged frames nor give them up.
func (s *Shard) SetPeers(peers func() []Peer) { s.logRepair.peers.Store(&peers) }

// peers returns the other replicas. While they cannot help, it returns one that says why.
func (s *Shard) peers() []Peer {
	var why error
	switch list := s.logRepair.peers.Load(); {
	case s.alone():
		return nil
	case list == nil:
		why = errors.New("they are not known yet")
	case s.Status().Diverged:
		why = errDiverged
	default:
		return (*list)()
	}
	return []Peer{{
		Peer:   commitlog.Peer{Name: "the other replicas", Read: func(context.Context, commitlog.Span) ([]byte, error) { return nil, why }},
		Record: func(context.Context, entry.Location) ([]byte, error) { return nil, why },
	}}
}

var errDiverged = errors.New("the replica has applied entries that its leader lacks")

// replicas implements [commitlog.Checker.Replicas].
func (s *Shard) replicas() commitlog.Replicas {
	r := commitlog.Replicas{Committed: max(s.Applied(), message.Position(s.logRepair.folding.Load()))}
	for _, p := range s.peers() {
		r.Peers = append(r.Peers, p.Peer)
	}
	if len(r.Peers) > 0 {
		r.Term = s.Status().LastTerm
	}
	return r
}

// repairLog repairs the damage that readers find, until the shard is closed.
func (s *Shard) repairLog() {
	select {
	case <-s.log.DamageFound():
	case <-s.closed:
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s.closing.Go(func() { <-s.closed; stop() })
	for pause := minRepairPause; ; {
		pending, err := s.log.Repair(ctx, (&checker{shard: s, ctx: ctx}).callbacks())
		if err != nil && ctx.Err() == nil && !s.failsForGood(err) {
			s.opts.Log.Warn("a damaged part of the log could not be examined; it is tried again", "dir", s.opts.Dir, "error", err)
		}
		var again <-chan time.Time
		if pending {
			again, pause = time.After(pause), min(2*pause, maxRepairPause)
		} else {
			pause = minRepairPause
		}
		select {
		case <-s.log.DamageFound():
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// failsForGood stops a replica whose log lacks a whole file, and reports whether it has done so. The replica then has to be copied.
func (s *Shard) failsForGood(err error) bool {
	if s.alone() || !errors.As(err, new(*commitlog.CorruptError)) {
		return false
	}
	s.fail(err)
	return true
}

// awaitFrame reads a committed entry that is damaged before it is folded. Without a repair, the error stops the shard.
func (s *Shard) awaitFrame(e raftlog.Entry) (frame []byte, err error) {
	s.logRepair.folding.Store(int64(e.Position) + int64(e.Size))
	err = commitlog.AwaitRepairs(func() (err error) {
		frame, err = s.log.Read(nil, e.Position, e.Size)
		return err
	})
	if err != nil {
		err = &commitlog.CorruptError{File: s.logDir(), Position: e.Position, Why: err.Error()}
	}
	return frame, err
}

// ReadForPeer is [commitlog.Log.ReadForPeer] for as much of a span as this replica knows to be committed.
func (s *Shard) ReadForPeer(ctx context.Context, span commitlog.Span) ([]byte, error) {
	if s.Status().Diverged {
		return nil, errDiverged
	}
	if span.From >= s.log.Tail() { // it can get the bytes only from a replica that has them
		return nil, fmt.Errorf("%w: it has never got position %d", commitlog.ErrDropped, span.From)
	}
	if span.To = min(span.To, s.Applied()); span.From >= span.To {
		return nil, nil
	}
	return s.log.ReadForPeer(ctx, span)
}

// RecordForPeer returns a verified record from the log or from its kept copy. [commitlog.ErrDropped] means that this replica lacks it for good.
func (s *Shard) RecordForPeer(at entry.Location) ([]byte, error) {
	if at.Position >= s.Applied() || s.Status().Diverged {
		return nil, errors.New("the replica has not caught up")
	}
	record, err := s.log.ReadRecord(nil, at.Position, int(at.Size))
	switch {
	case errors.Is(err, commitlog.ErrDropped):
		return s.ReadKept(nil, at.Position)
	case errors.Is(err, commitlog.ErrDamaged):
		err = fmt.Errorf("%w: %w", commitlog.ErrDropped, err)
	}
	return record, err
}

// readNeeded appends a record that has to outlive its segment. If the record is damaged, other replicas may have deleted their segments
// already, so it asks them for their copies. [commitlog.ErrDamaged] means that none has one.
func (s *Shard) readNeeded(dst []byte, at entry.Location) (out []byte, err error) {
	err = commitlog.AwaitRepairs(func() (err error) {
		out, err = s.log.ReadRecord(dst, at.Position, int(at.Size))
		return err
	})
	if !errors.Is(err, commitlog.ErrDamaged) && !errors.Is(err, commitlog.ErrRepairing) {
		return out, err
	}
	for _, p := range s.peers() {
		record, failed := p.Record(context.Background(), at)
		if failed == nil {
			if failed = checkRecord(record, at.Position); failed == nil {
				return append(dst, record...), nil
			}
		}
		if !errors.Is(failed, commitlog.ErrDropped) {
			err = fmt.Errorf("%w; %s: %w", commitlog.ErrRepairing, p.Name, failed)
		}
	}
	return dst, err
}

// RepairLog fetches from other replicas the damaged frames because of which [Open] has failed, and reports whether they are intact now.
func RepairLog(ctx context.Context, o Options, cause error, peers []Peer) (repaired bool, err error) {
	damage, ok := errors.AsType[*commitlog.CorruptError](cause)
	if !ok || damage.Newer {
		return false, nil
	}
	o.ensureDefaults()
	var logs []commitlog.Peer
	for _, p := range peers {
		logs = append(logs, p.Peer)
	}
	options := commitlog.Options{FS: o.FS, Dir: o.FS.PathJoin(o.Dir, "log"), SegmentBytes: o.SegmentBytes, KnownSize: true, RingBytes: o.RingBytes, Log: o.Log}
	if repaired, err = commitlog.RepairClosed(ctx, options, damage.Position, logs); repaired {
		o.Repaired(Repair{Part: PartLog, Cause: damage.Error()})
	}
	return repaired, err
}
