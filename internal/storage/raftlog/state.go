package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	iofs "io/fs"
	"log/slog"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// state file: two slots, written alternately; the valid one with the higher sequence counts
// 0     ┌───────────────────┬──────────────┬──────────┬──────────┬────────────────┐
//
//	│ magic "MQRS" u32  │ sequence u64 │ term u64 │ vote u64 │ CRC-32C u32    │  32 bytes, big-endian,
//
// 4096  ├───────────────────┼──────────────┼──────────┼──────────┼────────────────┤  CRC over the 28 before it
//
//	│ the other slot    │              │          │          │                │
//	└───────────────────┴──────────────┴──────────┴──────────┴────────────────┘
const (
	stateMagic  = 0x4d515253
	slotSize    = 32
	slotSpacing = 4096
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrState marks a state file that does not say what this replica has voted: going on could vote twice in a term, and so lose messages. The only replica
// has nobody to vote with, and makes the file anew; others need [RestoreVote].
var ErrState = errors.New("no valid term and vote")

// state is the durable term and vote of a node.
type state struct {
	damaged  bool // no slot was valid
	file     vfs.File
	reopen   vfs.FS // where file is to be opened for writing; nil when it is
	path     string
	sequence uint64
	term     uint64
	vote     uint64
}

// openState reads the state file, or makes one with term 0.
func openState(fs vfs.FS, path string) (*state, error) {
	_, err := fs.Stat(path)
	switch {
	case err == nil:
		return loadState(fs, path)
	case !errors.Is(err, iofs.ErrNotExist):
		return nil, fmt.Errorf("look for raft state %s: %w", path, err)
	}
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("create raft state %s: %w", path, err)
	}
	s := &state{file: f, path: path}
	// Both slots are written, so that a file without any valid slot is always damage.
	for range 2 {
		if err := s.save(0, 0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	if err := syncName(fs, path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s, nil
}

// syncName makes the name of a file durable.
func syncName(fs vfs.FS, path string) error {
	dir, err := fs.OpenDir(fs.PathDir(path))
	if err != nil {
		return fmt.Errorf("open folder of %s: %w", path, err)
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("sync folder of %s: %w", path, err)
	}
	return nil
}

func loadState(fs vfs.FS, path string) (*state, error) {
	s := &state{path: path}
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if errors.Is(err, syscall.EROFS) {
		s.reopen = fs
		f, err = fs.Open(path)
	}
	if err != nil {
		return nil, fmt.Errorf("open raft state %s: %w", path, err)
	}
	s.file = f
	if err := s.read(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s, nil
}

// read takes the valid slot that was written last. An empty file is one whose creation was interrupted: nothing was voted yet.
func (s *state) read() error {
	valid, empty := false, true
	for i := range int64(2) {
		var b [slotSize]byte
		if n, err := s.file.ReadAt(b[:], i*slotSpacing); err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read raft state %s: %w", s.path, err)
		} else if n > 0 {
			empty = empty && b == [slotSize]byte{}
		}
		if binary.BigEndian.Uint32(b[:]) != stateMagic || binary.BigEndian.Uint32(b[28:]) != crc32.Checksum(b[:28], castagnoli) {
			continue
		}
		if seq := binary.BigEndian.Uint64(b[4:]); !valid || seq > s.sequence {
			valid, s.sequence = true, seq
			s.term, s.vote = binary.BigEndian.Uint64(b[12:]), binary.BigEndian.Uint64(b[20:])
		}
	}
	s.damaged = !valid && !empty
	return nil
}

// follow compares the state with the newest term of the log, which cannot be higher: each is saved before its first entry is written. If it is, or if the
// file was damaged, the only replica goes on from the log's term, and others do not start.
func (s *state) follow(newest uint64, alone bool, log *slog.Logger) error {
	if !s.damaged && s.term >= newest {
		if alone {
			return nil
		}
		return s.save(s.term, s.vote) // the last one may have failed: then it can be read, and is not on the disk
	}
	why := "it is damaged"
	if !s.damaged {
		why = fmt.Sprintf("it is missing or old: it says term %d, the log has entries of term %d", s.term, newest)
	}
	if !alone {
		return fmt.Errorf("read raft state %s: %w: %s", s.path, ErrState, why)
	}
	s.term, s.vote = max(newest, s.term), 0
	if err := s.save(s.term, 0); err != nil && !errors.Is(err, syscall.EROFS) { // the next term is saved before anything is written
		return err
	}
	s.damaged = false
	log.Warn("the file of term and vote was made anew from the log; nothing is lost", "file", s.path, "reason", why, "term", s.term)
	return nil
}

// save makes term and vote durable.
func (s *state) save(term, vote uint64) error {
	if s.reopen != nil {
		f, err := s.reopen.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return fmt.Errorf("open raft state %s: %w", s.path, err)
		}
		_ = s.file.Close() // it was only read
		s.file, s.reopen = f, nil
	}
	seq := s.sequence + 1
	if _, err := s.file.WriteAt(encodeSlot(seq, term, vote), int64(seq%2)*slotSpacing); err != nil {
		return fmt.Errorf("write raft state %s: %w", s.path, err)
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("sync raft state %s: %w", s.path, err)
	}
	s.sequence, s.term, s.vote = seq, term, vote
	// Without this copy, damage in the newer slot would bring back an earlier vote. The copy needs no sync, and the next save replaces it.
	_, _ = s.file.WriteAt(encodeSlot(seq, term, vote), int64((seq+1)%2)*slotSpacing)
	return nil
}

func encodeSlot(sequence, term, vote uint64) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, slotSize), stateMagic)
	for _, v := range []uint64{sequence, term, vote} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func (s *state) close() error { return s.file.Close() }

// CheckState reports whether a file says term and vote, without changing it. fs is vfs.Default when nil. The error of one that does not is
// ErrState.
func CheckState(fs vfs.FS, path string) error {
	if fs == nil {
		fs = vfs.Default
	}
	_, err := readState(fs, path)
	return err
}

func readState(fs vfs.FS, path string) (*state, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	s := &state{file: f, path: path}
	if err = s.read(); err == nil && s.damaged {
		err = fmt.Errorf("%s: %w", path, ErrState)
	}
	return s, errors.Join(err, f.Close())
}
