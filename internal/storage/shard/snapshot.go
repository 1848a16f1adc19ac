package shard

import (
	"compress/gzip"
	"context"
	"encoding/gob"
	"errors"
	"io"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// A snapshot is the log, what was added to that meanwhile, raft's seed and a checkpoint of the views; in gzip, for its checksum. The checkpoint is taken
// between the two parts of the log, so it has what retention took during the first, and the second reaches it. The copy opens like a folder after a crash.

// WriteSnapshot writes what a new replica starts with, while sends go on; has is the part of the log that it got before a break. Any replica that has
// caught up can do so, others fail with [raftlog.ErrBehind]. It has to return before Close is called.
func (s *Shard) WriteSnapshot(ctx context.Context, w io.Writer, has commitlog.Span) (err error) {
	if has.To > s.Applied() {
		return raftlog.ErrBehind
	}
	from := s.log.Start()
	if has.From <= from { // else these views may need records that it lacks
		from = max(from, has.To)
	}
	z, _ := gzip.NewWriterLevel(w, gzip.NoCompression) // the level is valid
	to, middle := gob.NewEncoder(z), s.Applied()
	defer s.pinForSnapshot(middle)(false) // now, because a leader on another node learns of a pin with a delay
	begin, err := s.log.Export(to, from, middle)
	if err != nil {
		return err
	}
	middle = max(middle, begin)
	unpin := s.pinForSnapshot(middle) // lasts as long again as the rest of the transfer
	defer func() { unpin(err == nil) }()
	views, err := s.store.Export()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, views.Close()) }()
	var seed raftlog.Seed
	var end message.Position
	var behind error
	if err := s.await(ctx, func() { seed, behind = s.node.Seed(); end = s.Applied() }); err != nil {
		return err
	}
	if behind != nil {
		return behind
	}
	if begin, err = s.log.Export(to, middle, end); err != nil {
		return err
	}
	if begin != middle || end == s.log.Start() {
		return errors.New("retention deletes the log faster than it is copied: raise snapshot-bytes-per-second")
	}
	if err := to.Encode(seed); err != nil {
		return err
	}
	if err := views.Send(to); err != nil {
		return err
	}
	return z.Close()
}
