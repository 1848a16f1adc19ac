package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// reserve is how much of the last segment is kept on a full disk for batches without messages, see mayUseReserve.
func (s *Shard) reserve() int64 { return min(s.opts.SegmentBytes/8, 1<<20) }

// rejectIfDiskFull refuses batches with messages when the disk is full but for the reserve, and returns what is left.
func (s *Shard) rejectIfDiskFull(batches []*Batch) []*Batch {
	size := int64(0)
	for _, b := range batches {
		size += int64(b.logSize())
	}
	err := s.log.EnsureSpace(size + s.reserve())
	if err == nil {
		return batches
	}
	if !errors.Is(err, commitlog.ErrFull) {
		return batches // the log has failed, and will say so
	}
	kept := batches[:0]
	for _, b := range batches {
		if s.mayUseReserve(b) {
			kept = append(kept, b)
			continue
		}
		full := s.recordFull(err, size)
		if !s.dropWithoutEntry(b, err) {
			b.Err = full
		}
		b.Done(b)
	}
	return kept
}

// mayPropose says why nothing can be proposed now.
func (s *Shard) mayPropose() error {
	if !s.node.Leading() {
		return ErrNotLeader
	}
	if n := s.unfolded(); n > int64(s.opts.RingBytes/2) && !s.alone() { // the shard is stopped: else what waits would go on waiting
		return fmt.Errorf("%w: %d, limit %d (half of ring-bytes)", ErrBusy, n, s.opts.RingBytes/2)
	}
	return nil
}

// propose stores batches and answers those that admission has emptied; or it refuses them all.
func (s *Shard) propose(batches, emptied []*Batch) {
	from, err := s.proposeAll(batches)
	if err != nil { // substitutes may be in what is refused
		s.refuse(batches[from:], err)
		s.refuse(emptied, err)
	} else if len(emptied) > 0 {
		s.answerEmptied(emptied)
	}
}

// proposeAll lays the batches out as frames, writes them and proposes them. With an error, those from a number on are not in the log.
func (s *Shard) proposeAll(batches []*Batch) (from int, err error) {
	if len(batches) == 0 {
		return 0, nil
	}
	s.split(batches)
	begin, first, promise := s.log.Tail(), s.node.NextIndex(), s.node.Promise()
	lazy := true
	for i := range s.tail.groups {
		g := &s.tail.groups[i]
		if err := s.layout(batches[g.from:g.to], g, first+uint64(i), promise); err != nil {
			return 0, s.takeBack(batches, begin, err)
		}
		for _, b := range batches[g.from:g.to] {
			lazy = lazy && b.Lazy
		}
	}
	if err := s.log.Write(); err != nil {
		return 0, s.takeBack(batches, begin, err)
	}
	s.tail.lazy = lazy
	if s.Full() && slices.ContainsFunc(batches, func(b *Batch) bool { return len(b.Msgs) > 0 }) {
		s.clearFull()
	}
	for _, g := range s.tail.groups {
		index := s.node.NextIndex()
		if err := s.node.Propose(g.pos, g.size); err != nil { // the groups before it are on their way
			return g.from, s.takeBack(batches[g.from:], begin, err)
		}
		begin = g.pos + message.Position(g.size) // not where the next one lies: a pad before that has to go too
		part := batches[g.from:g.to]
		s.tail.proposals = append(s.tail.proposals, proposal{index: index, term: s.node.Term(), time: part[0].Time, batches: append([]*Batch(nil), part...)})
	}
	return 0, nil
}

// split forms groups of batches whose frames are not too large.
func (s *Shard) split(batches []*Batch) {
	s.tail.groups = s.tail.groups[:0]
	limit, size := s.maxFrame(), 0
	for i, b := range batches {
		n := b.size()
		if i == 0 || size+n > limit || b.needsOwnEntry() || batches[i-1].needsOwnEntry() {
			s.tail.groups = append(s.tail.groups, group{from: i})
			size = 0
		}
		size += n
		s.tail.groups[len(s.tail.groups)-1].to = i + 1
		s.tail.groups[len(s.tail.groups)-1].size = size
	}
}

// layout stamps the messages of a group and lays its frame into the ring.
func (s *Shard) layout(batches []*Batch, g *group, index uint64, promise message.Position) error {
	frame, pos, err := s.log.Reserve(g.size)
	if err != nil {
		return err
	}
	now := s.opts.Now()
	term := s.node.Term()
	var packer *packed.Packer
	packing := s.opts.Packing()
	if packing != PackNone && (len(batches) > 1 || len(batches[0].Msgs) > 1) {
		packer = &s.tail.packer
		defer packer.Reset()
	}
	count, reserved := 0, len(frame)
	frame = frame[:commitlog.HeaderSize]
	for _, b := range batches {
		b.Base, b.Time = pos+message.Position(len(frame)), now
		count += b.stored()
		frame = b.appendRecords(frame, packer, packing)
	}
	for _, b := range batches {
		frame = append(frame, b.Commands...)
	}
	h := commitlog.Header{
		Kind: commitlog.KindMessages, Count: uint32(count), Term: term, Index: index, Position: pos, Time: now, Size: len(frame),
		Group: uint32(pos - promise), Packed: len(frame) < reserved,
	}
	if s.opts.Durability == Async {
		h.Flags = commitlog.FlagAsync
		if slices.ContainsFunc(batches, func(b *Batch) bool { return b.Sync }) {
			h.Flags |= commitlog.FlagSync
		}
	}
	if batches[0].needsOwnEntry() {
		h.Flags |= commitlog.FlagExclusive
	}
	s.log.Seal(frame, h)
	g.pos, g.size = pos, len(frame)
	return nil
}

// appendRecords fills the holes of a batch's records, and appends those that are stored to the frame. packer may be nil.
func (b *Batch) appendRecords(frame []byte, packer *packed.Packer, packing Packing) []byte {
	if len(b.Msgs) == 0 {
		return append(frame, b.Records...)
	}
	be := binary.BigEndian
	var from, shift int32 // classic neighbours are copied in one piece
	omitted := 0
	for i := range b.Msgs {
		m := &b.Msgs[i]
		if m.Omitted {
			b.locate(omitted)
			frame = append(frame, b.Records[from:m.Start]...)
			from, shift, omitted = m.Start+m.Size, shift+m.Size, omitted+1
			continue
		}
		r := b.Records[m.Start : m.Start+m.Size]
		m.shift = shift
		be.PutUint64(r[message.RecordQueueOffsetAt:], uint64(m.Offset))
		be.PutUint64(r[message.RecordPositionAt:], uint64(b.Base)+uint64(m.Start-shift))
		if !b.KeepsTimes {
			be.PutUint64(r[m.TimeAt:], uint64(b.Time))
		}
		// Views keep watched records for long, and lose fewer to damage if each stands alone.
		if packer == nil || m.Watched || m.Single && packing != PackAll {
			continue
		}
		frame, from = append(frame, b.Records[from:m.Start]...), m.Start
		if with, ok := packer.Pack(frame, r); ok {
			from, shift, frame = m.Start+m.Size, shift+m.Size-int32(len(with)-len(frame)), with
		}
	}
	return append(frame, b.Records[from:]...)
}

// takeBack undoes what admit and propose did, the newest first.
func (s *Shard) takeBack(batches []*Batch, begin message.Position, err error) error {
	for _, b := range slices.Backward(batches) {
		b.withdraw(s.admittersOf(b))
	}
	if e := s.log.Rollback(begin); e != nil && !errors.Is(err, commitlog.ErrFailed) {
		err = e
	}
	switch {
	case errors.Is(err, commitlog.ErrFailed):
		s.failTail(err)
		return s.Failure()
	case errors.Is(err, commitlog.ErrFull):
		return s.recordFull(err, 0)
	}
	return err
}

// sync syncs the log and keeps an eye on how long that takes.
func (s *Shard) sync() error {
	start := clock()
	s.syncs.begin(start)
	err := s.log.Sync()
	end := clock()
	s.syncs.end(end)
	s.Stats.Sync.Observe(end - start)
	return err
}

// syncInline is the log writer's sync. Its duration decides whether submitters or the shard's goroutine write the log.
func (s *Shard) syncInline() error {
	if s.tail.lazy && s.alone() {
		return nil // nobody is told, and nobody else counts on it
	}
	start := clock()
	if err := s.sync(); err != nil {
		return err
	}
	s.observeSync(clock() - start)
	return nil
}

func (s *Shard) observeSync(took time.Duration) {
	s.tail.slowness += (took - s.tail.slowness) / 16
	s.slow.Store(s.tail.slowness > s.opts.SlowSync)
}
