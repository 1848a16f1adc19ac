package shard

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// maxFetches is how many batches may wait for records at a time. The tail reads those of more itself, which slows down everybody.
const maxFetches = 16

// ErrCold means that the tail would have to wait for the disk to read a record.
var ErrCold = errors.New("record is not in memory")

// earlier is a record that was read from the disk for the admission of a batch.
type earlier struct {
	position message.Position
	record   []byte
}

// Read returns the committed record at a position, which is valid until the next call. A batch that was resubmitted after [ErrCold] does
// not get that error again.
func (a *Admission) Read(b *Batch, pos message.Position) ([]byte, error) {
	for i := range b.earlier {
		if b.earlier[i].position == pos {
			return b.earlier[i].record, nil
		}
	}
	s := a.shard
	if !b.fetched && s.fetching.Load() < maxFetches && !s.log.ResidentRecord(pos) {
		return nil, ErrCold
	}
	record, err := s.readRecord(a.record[:0], pos)
	if err == nil && cap(record) <= 1<<20 {
		a.record = record
	}
	return record, err
}

// fetch reads records in the background and submits the batch again. A small batch may need many large records, so it keeps about as much as a batch may
// have; the tail reads the rest one by one.
func (s *Shard) fetch(b *Batch, needs []message.Position) {
	b.fetched = true
	s.fetching.Add(1)
	s.closing.Go(func() {
		defer s.fetching.Add(-1)
		slices.Sort(needs)
		cold := slices.DeleteFunc(slices.Compact(needs), s.log.ResidentRecord)
		for budget := s.maxFrame(); len(cold) > 0 && budget > 0; cold = cold[1:] {
			var record []byte
			read := func() (err error) {
				record, err = s.readRecord(nil, cold[0])
				return err
			}
			if commitlog.AwaitRepairs(read) == nil { // else the tail says what is wrong
				b.earlier = append(b.earlier, earlier{cold[0], record})
				budget -= len(record)
			}
		}
		s.Submit(b)
	})
}

// readRecord reads the record at a position, which must be that of one, into dst.
func (s *Shard) readRecord(dst []byte, pos message.Position) ([]byte, error) {
	head, err := s.log.ReadRecord(dst, pos, 4)
	if err != nil {
		return nil, err
	}
	return s.log.ReadRecord(dst, pos, int(binary.BigEndian.Uint32(head[len(dst):])))
}
