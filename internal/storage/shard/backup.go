package shard

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// A backup of a shard is its committed frames and, once retention has deleted the first ones, a base: what memory/ would have. The views are folded
// from these. See docs/formats/backups.md.

// Mark identifies a frame, and thereby the whole log up to that frame.
type Mark struct {
	Position message.Position `json:"position"`
	Index    uint64           `json:"index"`
	Term     uint64           `json:"term"`
	Time     int64            `json:"time"`
}

// MarkOf returns the identity of the frame with header h.
func MarkOf(h commitlog.Header) Mark { return Mark{h.Position, h.Index, h.Term, h.Time} }

// Has reports whether a frame is in the committed log. Retention may have deleted the frame, which counts as true.
func (s *Shard) Has(m Mark) (bool, error) {
	if m.Position >= s.Applied() {
		return false, nil
	}
	var f commitlog.Frame
	err := commitlog.AwaitRepairs(func() (err error) {
		f, err = s.log.FrameAt(m.Position)
		return err
	})
	switch {
	case m.Position < s.log.Start():
		return true, nil
	case errors.As(err, new(*commitlog.CorruptError)), errors.Is(err, commitlog.ErrBeyondTail): // no frame begins there
		return false, nil
	default:
		return MarkOf(f.Header) == m, err
	}
}

// ReadFrames returns verified frames of one segment between two positions: about limit bytes, one frame at least. It skips what retention
// has deleted.
func (s *Shard) ReadFrames(from, to message.Position, limit int) (frames []byte, err error) {
	err = commitlog.AwaitRepairs(func() (err error) {
		frames, err = s.readFrames(from, to, limit)
		return err
	})
	if err != nil && s.insideFrame(from) {
		err = ErrInsideFrame
	}
	return frames, err
}

func (s *Shard) readFrames(from, to message.Position, limit int) (frames []byte, err error) {
	for to = min(to, s.Applied()); ; {
		if from = max(from, s.log.Start()); from >= to {
			return nil, nil
		}
		size := int(min(message.Position(limit), to-from))
		if !s.log.Resident(from, size) { // paced, and within the cache's part for old records
			s.log.Fetch(1, func(int) (message.Position, int) { return from, size }, 0)
		}
		frames = make([]byte, 0, size)
		err = s.log.Iterate(from, func(f commitlog.Frame) error {
			if f.Position >= to || len(frames) > 0 && (len(frames)+f.Size > limit || int64(f.Position)%s.opts.SegmentBytes == 0) {
				return errFound
			}
			frames = f.Append(frames)
			if f.Position+message.Position(f.Size) >= to { // what follows may not be committed
				return errFound
			}
			return nil
		})
		if err == nil || errors.Is(err, errFound) {
			return frames, nil
		}
		if s.log.Start() <= from {
			return nil, err
		}
	}
}

// ErrInsideFrame means that a read has failed because of its position, and not because of damage.
var ErrInsideFrame = errors.New("no entry begins at this position")

// insideFrame reads the segment up to a position, and reports whether that part is intact and no frame ends there.
func (s *Shard) insideFrame(pos message.Position) bool {
	end := pos - pos%message.Position(s.opts.SegmentBytes)
	err := s.log.Iterate(end, func(f commitlog.Frame) error {
		if f.Position >= pos {
			return errFound
		}
		if end = f.Position + message.Position(f.Size); end >= pos {
			return errFound
		}
		return nil
	})
	return end != pos && (err == nil || errors.Is(err, errFound))
}

// EndAt is the position behind the committed frames that follow a position and were written no later than a time.
func (s *Shard) EndAt(from message.Position, ms int64) (message.Position, error) {
	applied := s.Applied()
	if from >= applied {
		return from, nil
	}
	each := func(f commitlog.Frame) error {
		if f.Time > ms {
			return errFound
		}
		if from = f.Position + message.Position(f.Size); from >= applied {
			return errFound
		}
		return nil
	}
	err := commitlog.AwaitRepairs(func() error { return s.log.Iterate(from, each) })
	if errors.Is(err, errFound) {
		err = nil
	}
	return from, err
}

// BaseHeader begins a base.
type BaseHeader struct {
	Start message.Position // the base needs the log from here on
	kv.Applied
}

// WriteBase writes the state that the log cannot rebuild, as of the last checkpoint.
func (s *Shard) WriteBase(w io.Writer) (err error) {
	start := s.log.Start() // before the snapshot, which then has all kept records
	from := s.store.Snapshot()
	defer func() { err = errors.Join(err, from.Close()) }()
	at, _, err := from.Reached()
	if err == nil {
		err = binary.Write(w, binary.BigEndian, BaseHeader{start, at})
	}
	var b []byte
	put := func(key, value []byte) bool {
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b[:0], uint32(len(key))), uint32(len(value)))
		b = append(append(b, key...), value...)
		_, err = w.Write(b)
		return err == nil
	}
	if err == nil {
		failed := eachCopied(from.Reader, 0, start, func(owner uint64, pos message.Position, record []byte) bool {
			if owner == noOwner {
				return put(kv.KeptKey(pos), record)
			}
			return put(kv.RetainedKey(owner, pos), record)
		})
		err = cmp.Or(err, failed)
	}
	for _, v := range s.views() {
		r, ok := v.(Restorer)
		if !ok {
			continue
		}
		for _, prefix := range r.Lasting() {
			if err == nil {
				failed := from.Scan([]byte(prefix), kv.PrefixEnd([]byte(prefix)), put)
				err = cmp.Or(err, failed)
			}
		}
	}
	if err == nil {
		put(nil, nil)
	}
	return err
}

// maxBasePair bounds the bytes of a key with its value. No entry of the log is as large.
const maxBasePair = 256 << 20

// ReadBase reads what [Shard.WriteBase] has written, and calls each with its keys and values, which are valid until each returns.
func ReadBase(from io.Reader, each func(key, value []byte) error) (h BaseHeader, err error) {
	r := bufio.NewReader(from)
	var pair bytes.Buffer // it grows with the input, whatever a length says
	var sizes [8]byte
	for err = binary.Read(r, binary.BigEndian, &h); err == nil; {
		if _, err = io.ReadFull(r, sizes[:]); err != nil {
			break
		}
		key, value := int64(binary.BigEndian.Uint32(sizes[:])), int64(binary.BigEndian.Uint32(sizes[4:]))
		if key == 0 {
			if h.Start < 0 || h.Position < h.Start {
				return h, fmt.Errorf("the base is at position %d, and its log begins at %d", h.Position, h.Start)
			}
			return h, nil
		}
		if key+value > maxBasePair {
			return h, fmt.Errorf("a row of the base has %d bytes, the limit is %d", key+value, maxBasePair)
		}
		pair.Reset()
		if _, err = io.CopyN(&pair, r, key+value); err == nil {
			err = each(pair.Bytes()[:key], pair.Bytes()[key:])
		}
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return h, err
}

// AppendFrames adds frames of a backup to the copy: see [commitlog.Importer.Append].
func (c *Copy) AppendFrames(pos message.Position, frames []byte) error {
	return c.log.Append(pos, frames)
}

// PutBase adds the base of a backup to the copy. The next Open folds the views from the base and the log.
func (c *Copy) PutBase(r io.Reader) (err error) {
	m, err := kv.Open(c.opts.FS, c.opts.FS.PathJoin(c.dir, backupStoreDir), c.opts.Log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	m.StopWaitingForSpace() // a full disk is an error here
	b, size := m.NewBatch(), 0
	h, err := ReadBase(r, func(key, value []byte) error {
		b.SetImported(key, value)
		if size += len(key) + len(value); size < keepBatch {
			return nil
		}
		full := b
		b, size = m.NewBatch(), 0
		return errors.Join(m.CommitKept(full, 0), m.Flush()) // only Flush notices a full disk
	})
	if err != nil {
		return err
	}
	b.SetCopied(h.Start)
	return errors.Join(m.Commit(b, h.Applied), m.Flush())
}

// ForgetMembers makes a closed replica the shard of a single server.
func ForgetMembers(o Options) error {
	o.ensureDefaults()
	return raftlog.ForgetMembers(o.FS, o.FS.PathJoin(o.Dir, stateName))
}
