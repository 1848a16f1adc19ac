package commitlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// A segment changes its form through a temporary file, which gets its name when it is synced. While both forms exist, the plain one counts.
const (
	compressingName = "COMPRESSING"
	expandingName   = "EXPANDING"

	// convertBytes is how much is read at a time, and convertSyncBytes how much is written between syncs, which would otherwise delay those of sends.
	convertBytes     = 1 << 20
	convertSyncBytes = 8 << 20
)

// ErrIncompressible means that compressing a segment would save less than a tenth.
var ErrIncompressible = errors.New("the segment does not shrink")

// Compress replaces the synced segment that starts at a position by its compressed form. pace is called before n bytes are read; it may
// wait, and its error ends the work. After any error the segment stays as it was. Any goroutine may call it, but only one at a time.
func (l *Log) Compress(start message.Position, pace func(n int) error) error {
	s, err := l.pin(start)
	if err != nil {
		return err
	}
	defer func() { _ = s.release() }() // nothing was written to its file
	if segs := l.segments(); s.end() > l.Synced() || s == segs[len(segs)-1] || s.compressed.Load() > 0 {
		return nil
	}
	if err := l.checkFreeSpace(s.path, s.size); err != nil {
		return err
	}
	changes := s.changes.Load()
	stored, err := s.writeCompressed(pace)
	if err == nil {
		err = l.installCompressed(s, stored, changes)
	}
	if err != nil {
		_ = s.fs.Remove(s.sibling(compressingName)) // the next attempt replaces it anyway
		return fmt.Errorf("compress %s: %w", s.path, err)
	}
	return nil
}

// installCompressed replaces a segment with the file from writeCompressed, unless the segment was changed or dropped meanwhile.
func (l *Log) installCompressed(s *segment, stored, changes int64) error {
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if now, _ := l.find(s.start); now != s {
		return ErrDropped
	}
	if s.changes.Load() != changes {
		return errors.New("it was repaired meanwhile")
	}
	if err := s.switchToCompressed(); err != nil {
		return err
	}
	next := s.again()
	next.blocks = &l.opts.Cache.blocks
	next.compressed.Store(stored)
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	segs := slices.Clone(l.segments())
	i := slices.Index(segs, s)
	if i < 0 {
		return ErrClosed
	}
	segs[i] = next
	l.table.Store(&segs)
	return s.release()
}

// switchToCompressed names the file that writeCompressed has made, and removes the plain one. If that name comes back after a power cut, both are there.
func (s *segment) switchToCompressed() error {
	if err := s.fs.Rename(s.sibling(compressingName), s.path+compressedSuffix); err != nil {
		return err
	}
	err := syncDir(s.fs, s.fs.PathDir(s.path))
	if err == nil {
		err = s.fs.Remove(s.path)
	}
	if err != nil {
		_ = s.fs.Remove(s.path + compressedSuffix) // else it goes with the plain one
	}
	return err
}

// writeCompressed writes and syncs the temporary file, and returns its size. REQUIRES: acquired.
func (s *segment) writeCompressed(pace func(n int) error) (stored int64, err error) {
	from, err := s.open()
	if err != nil {
		return 0, err
	}
	var codec blocks.Codec
	var out []byte
	count := (s.size + blockBytes - 1) / blockBytes
	table := appendSkippable(nil, int(count+1)*offsetBytes)
	err = s.convert(compressingName, func(off int64, plain []byte) ([]byte, error) {
		if err := pace(len(plain)); err != nil {
			return nil, err
		}
		defer pagecache.Uncached(from, off, int64(len(plain)))()
		if err := s.readAt(plain, off); err != nil {
			return nil, err
		}
		out = out[:0]
		for block := range slices.Chunk(plain, blockBytes) {
			at := len(out)
			out, table = appendBlock(out, &codec, off/blockBytes, block), binary.BigEndian.AppendUint32(table, uint32(stored))
			if back, err := codec.Expand(out[at+blockHeaderBytes:], len(block)); err != nil || !bytes.Equal(back, block) { // the plain file is deleted next
				return nil, errors.New("a block does not expand to what it was")
			}
			off, stored = off+int64(len(block)), stored+int64(len(out)-at)
		}
		if off >= s.size/16 && stored > off/10*9 {
			return nil, ErrIncompressible
		}
		if off == s.size {
			table = binary.BigEndian.AppendUint32(table, uint32(stored))
			out, stored = append(out, table...), stored+int64(len(table))
		}
		return out, nil
	})
	return stored, err
}

// expand gives a compressed segment its plain form again, so that it can be written to. Damaged blocks become zeros. REQUIRES: acquired.
func (s *segment) expand() error { return s.expandFrom(s) }

// expandFrom is expand that reads the file through another segment.
func (s *segment) expandFrom(source *segment) error {
	if s.compressed.Load() == 0 {
		return nil
	}
	err := s.convert(expandingName, func(off int64, plain []byte) ([]byte, error) { return plain, source.readAt(plain, off) })
	if err == nil {
		err = s.fs.Rename(s.sibling(expandingName), s.path)
	}
	if err != nil {
		_ = s.fs.Remove(s.sibling(expandingName)) // the next attempt replaces it anyway
		return &FailedError{Path: s.path, Op: "write", Err: err}
	}
	if err := syncDir(s.fs, s.fs.PathDir(s.path)); err != nil {
		return err
	}
	_ = s.fs.Remove(s.path + compressedSuffix) // else it goes with the plain one
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compressed.Store(0)
	s.retired = s.file.Swap(nil)
	s.unmappable.Store(false)
	return nil
}

// convert writes a temporary file of what next makes of each part of the segment, and syncs it. next gets a buffer of the part's size.
func (s *segment) convert(name string, next func(off int64, buffer []byte) ([]byte, error)) (err error) {
	to, err := s.fs.Create(s.sibling(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	buffer := make([]byte, min(convertBytes, s.size))
	for off, written, synced := int64(0), int64(0), int64(0); off < s.size; off += convertBytes {
		b, err := next(off, buffer[:min(convertBytes, s.size-off)])
		if err == nil {
			_, err = to.Write(b)
		}
		if written += int64(len(b)); err == nil && (written-synced >= convertSyncBytes || off+convertBytes >= s.size) {
			err = to.Sync()
			pagecache.Evict(to, synced, written-synced)
			synced = written
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *segment) sibling(name string) string { return s.fs.PathJoin(s.fs.PathDir(s.path), name) }

// remove removes both forms of the segment, without a sync.
func (s *segment) remove() error {
	err := s.fs.Remove(s.path + compressedSuffix)
	if err != nil && !errors.Is(err, iofs.ErrNotExist) || s.compressed.Load() > 0 {
		return err
	}
	return s.fs.Remove(s.path)
}

// removeLeftovers frees the space of conversions that a crash has interrupted. What cannot be removed does no harm.
func (l *Log) removeLeftovers(names []string) {
	for _, name := range names {
		if _, twin := slices.BinarySearch(names, name+compressedSuffix); twin {
			name += compressedSuffix
			if l.syncNames() != nil { // after a kill, the plain file's name may not be on the disk yet
				continue
			}
		} else if name != compressingName && name != expandingName {
			continue
		}
		_ = l.opts.FS.Remove(l.opts.FS.PathJoin(l.opts.Dir, name))
	}
}

// SavedBytes is by how much compression has shrunk the log. Any goroutine may call it.
func (l *Log) SavedBytes() int64 { return savedBytes(l.segments()) }

func savedBytes(segs []*segment) (n int64) {
	for _, s := range segs {
		if stored := s.compressed.Load(); stored > 0 {
			n += s.size - stored
		}
	}
	return n
}
