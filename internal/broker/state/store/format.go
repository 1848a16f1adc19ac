package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// folderFormat caches the newest data format that the data folder is known to declare; see Options.Raise.
type folderFormat struct {
	format atomic.Int64
	mu     sync.Mutex // serializes raising the format
}

// Allow raises the data format if necessary, so that releases which would skip commands of this kind cannot open the data folder. It may
// block, so commands of new kinds are written by Do, not from an event loop.
func (s *Store) Allow(kind entry.Kind) error { return s.allow(int64(kind.Format()), kind.String()) }

// CheckFormat fails while a node of the cluster does not read a format. It changes nothing.
func (s *Store) CheckFormat(format int) error {
	if s.opts.CheckFormat == nil {
		return nil
	}
	return s.opts.CheckFormat(format)
}

// Allowed reports whether the data format already allows commands of a kind. If not, call Allow from a goroutine that may block.
func (s *Store) Allowed(kind entry.Kind) bool { return s.HasFormat(kind.Format()) }

// HasFormat reports whether the data folder already has a format. If not, call RequireFormat from a goroutine that may block.
func (s *Store) HasFormat(format int) bool {
	return s.opts.Raise == nil || int64(format) <= max(s.raised.format.Load(), 1)
}

// The record in which the control shard tells its followers the format that the cluster's data need. Part of the on-disk format.
const formatTable, formatKey = "formats", "needed"

// RequireFormat raises the format of this folder, and has the followers raise theirs. It fails with shard.ErrOlderMember while a node cannot read it.
func (s *Store) RequireFormat(ctx context.Context, format int) error {
	if err := s.allow(int64(format), "store this change"); err != nil || s.recordedFormat() >= format {
		return err
	}
	return s.Do(ctx, &entry.PutRecord{Table: formatTable, Key: formatKey, Value: strconv.Itoa(format)})
}

// FollowFormat raises the format of this folder to what the records of its log need.
func (s *Store) FollowFormat() error { return s.allow(int64(s.recordedFormat()), "keep its records") }

func (s *Store) recordedFormat() int {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	if row := s.Records.Table(formatTable).Get([]byte(formatKey)); row != nil {
		if format, err := strconv.Atoi(row.Value); err == nil {
			return format
		}
	}
	if s.Records.Changes() > 0 {
		return entry.KindPutRecord.Format()
	}
	return 0
}

func (s *Store) allow(format int64, purpose string) error {
	if format <= max(s.raised.format.Load(), 1) || s.opts.Raise == nil {
		return nil
	}
	s.raised.mu.Lock()
	defer s.raised.mu.Unlock()
	if format <= s.raised.format.Load() {
		return nil
	}
	if err := s.opts.Raise(int(format)); errors.Is(err, shard.ErrOlderMember) {
		return err // it names the format and the node
	} else if err != nil {
		return fmt.Errorf("raise the format of the data folder to %d, which its log needs to %s: %w", format, purpose, err)
	}
	s.raised.format.Store(format)
	return nil
}
