package shard

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/message"
)

// snapshotPins are the positions from which the receivers of snapshots will need the log. The views include the retained messages,
// so sending them can take longer than retention keeps the log.
type snapshotPins struct {
	ofPeers atomic.Pointer[func() []message.Position]

	mu   sync.Mutex
	pins []*snapshotPin
}

type snapshotPin struct {
	from    message.Position
	expires time.Time // zero during the transfer
}

func (p *snapshotPin) expired() bool { return !p.expires.IsZero() && !time.Now().Before(p.expires) }

// add pins a position until finish is called. After a success the pin lasts as long again, so that the receiver can open its copy and catch up.
func (p *snapshotPins) add(from message.Position) (finish func(succeeded bool)) {
	pin, began := &snapshotPin{from: from}, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pins = append(slices.DeleteFunc(p.pins, (*snapshotPin).expired), pin)
	return func(succeeded bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		pin.expires = time.Now()
		if succeeded {
			pin.expires = pin.expires.Add(time.Since(began))
		}
	}
}

// SnapshotPins returns the starts of the oldest segments that the receivers of snapshots from this replica still need.
func (s *Shard) SnapshotPins() (positions []message.Position) {
	p := &s.snapshotPins
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pin := range p.pins {
		if !pin.expired() {
			positions = append(positions, pin.from)
		}
	}
	return positions
}

// SetPeerPins registers the source of the other replicas' [Shard.SnapshotPins]. The leader decides on retention, but a follower can send a
// snapshot, and the leader can change during a transfer.
func (s *Shard) SetPeerPins(pins func() []message.Position) { s.snapshotPins.ofPeers.Store(&pins) }

// DeletableBefore lowers a position to the start of the oldest segment that the receiver of a snapshot from any replica still needs.
func (s *Shard) DeletableBefore(before message.Position) message.Position {
	positions := append(s.SnapshotPins(), before)
	if ofPeers := s.snapshotPins.ofPeers.Load(); ofPeers != nil {
		positions = append(positions, (*ofPeers)()...)
	}
	return slices.Min(positions)
}

// pinForSnapshot pins the segment of the entry that ends at a position, and all later ones.
func (s *Shard) pinForSnapshot(end message.Position) (finish func(succeeded bool)) {
	from := s.log.Start()
	for _, segment := range s.log.Segments() {
		if segment.Start < end {
			from = segment.Start
		}
	}
	return s.snapshotPins.add(from)
}
