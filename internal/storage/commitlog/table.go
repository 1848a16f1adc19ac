package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

// SegmentInfo describes a segment.
type SegmentInfo struct {
	Path       string
	Start      message.Position // first position
	Size       int64            // bytes of the log
	DiskBytes  int64            // Size, or less if the segment is compressed
	Used       int64            // bytes up to the tail; Size but for the last segment
	FirstIndex uint64           // raft index of the first entry; 0 when there is none
	FirstTime  int64            // ms; time of the first entry
	// LastTime is the time of the last entry in ms, 0 when there is none. Of a segment that neither recovery nor a write of this run has passed
	// through, it is the time of the first entry of the next segment, which is later, if anything.
	LastTime int64
}

// segmentFile is a segment in the listing of a directory.
type segmentFile struct {
	start      message.Position
	bytes      int64
	compressed bool
}

// listFiles returns the segments in a directory, and all its names, both in order.
func listFiles(fs vfs.FS, dir string) (files []segmentFile, names []string, err error) {
	if names, err = fs.List(dir); err != nil {
		return nil, nil, fmt.Errorf("list the log's directory: %w", err)
	}
	slices.Sort(names)
	for _, name := range names {
		plain, compressed := strings.CutSuffix(name, compressedSuffix)
		start, ok := parseSegmentName(plain)
		if !ok || len(files) > 0 && files[len(files)-1].start == start {
			continue
		}
		info, err := fs.Stat(fs.PathJoin(dir, name))
		if errors.Is(err, iofs.ErrNotExist) && !compressed { // a running server has just compressed it
			compressed = true
			info, err = fs.Stat(fs.PathJoin(dir, name+compressedSuffix))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("stat segment: %w", err)
		}
		files = append(files, segmentFile{start, info.Size(), compressed})
	}
	return files, names, nil
}

// plainBytes is the least size that the file's segment has, as far as the file tells.
func (f segmentFile) plainBytes() int64 {
	if f.compressed {
		return 0
	}
	return (f.bytes + pageBytes - 1) / pageBytes * pageBytes
}

func (f segmentFile) segment(fs vfs.FS, dir string, size int64) *segment {
	s := newSegment(fs, dir, f.start, size)
	if f.compressed {
		s.compressed.Store(max(f.bytes, 1))
	}
	return s
}

// segmentsOf makes the table of a log's files.
func (l *Log) segmentsOf(files []segmentFile) (segs []*segment, err error) {
	size := l.opts.SegmentBytes
	for _, f := range files {
		s, start := f.segment(l.opts.FS, l.opts.Dir, size), f.start
		s.blocks = &l.opts.Cache.blocks
		switch {
		case int64(start)%size != 0:
			return nil, &CorruptError{File: s.path, Position: start, Why: fmt.Sprintf("segments have %d bytes, and this one does not begin at a multiple of that", size)}
		case len(segs) > 0 && segs[len(segs)-1].end() != start:
			return nil, &CorruptError{File: s.path, Position: segs[len(segs)-1].end(), Why: "the segment before this one is missing"}
		}
		segs = append(segs, s)
	}
	return segs, nil
}

// readFirst reads what a segment's first entry says, for segments that recovery does not scan. It trusts the header.
func (s *segment) readFirst() error {
	var b [HeaderSize]byte
	if err := s.readAt(b[:], 0); err != nil {
		return err
	}
	if h, why := checkHeader(b[:], s.start, s.size); why == "" && h.Index != 0 {
		s.firstIndex.Store(h.Index)
		s.firstTime.Store(h.Time)
	}
	return nil
}

// Segments lists the segments, the oldest first; the last one receives the writes. Any goroutine may call it.
func (l *Log) Segments() []SegmentInfo {
	segs := l.segments()
	infos := make([]SegmentInfo, len(segs))
	for i, s := range segs {
		infos[i] = SegmentInfo{
			Path: s.name(), Start: s.start, Size: s.size, DiskBytes: cmp.Or(s.compressed.Load(), s.size),
			Used:       min(s.size, max(0, l.tail.Load()-int64(s.start))),
			FirstIndex: s.firstIndex.Load(), FirstTime: s.firstTime.Load(), LastTime: s.lastTime.Load(),
		}
		if i > 0 && infos[i-1].LastTime == 0 {
			infos[i-1].LastTime = infos[i].FirstTime
		}
	}
	return infos
}

// FirstIndex is that of the oldest entry; 0 when there is none. Any goroutine may call it.
func (l *Log) FirstIndex() uint64 {
	for _, s := range l.segments() {
		if first := s.firstIndex.Load(); first != 0 {
			return first
		}
	}
	return 0
}

// Drop removes the segments that lie wholly below a position, the oldest first, but never the one that receives the writes. It returns how
// many went. Readers that are under way keep what they read. Any goroutine may call it.
func (l *Log) Drop(before message.Position) (n int, err error) {
	if err := l.Err(); err != nil {
		return 0, err
	}
	before = min(before, l.Synced())
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	for {
		s := l.dropFirst(before)
		if s == nil {
			return n, nil
		}
		if err := s.remove(); err != nil { // nothing is lost: it is still there, and readable
			l.putFirst(s)
			return n, fmt.Errorf("remove segment: %w", err)
		}
		// Names go one by one: after a power cut in between, the rest must still be without gaps.
		if err := l.syncNames(); err != nil {
			return n, errors.Join(l.fail("sync", l.opts.Dir, err), s.release())
		}
		if err := s.release(); err != nil {
			return n, fmt.Errorf("close dropped segment: %w", err)
		}
		n++
		l.opts.Log.Info("segment dropped", "file", s.name())
	}
}

// dropFirst takes the oldest segment out of the table if it lies below a position.
func (l *Log) dropFirst(before message.Position) *segment {
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	segs := l.segments()
	if len(segs) < 2 || segs[0].end() > before {
		return nil
	}
	rest := slices.Clone(segs[1:])
	l.table.Store(&rest)
	return segs[0]
}

// putFirst takes back a dropFirst.
func (l *Log) putFirst(s *segment) {
	l.tableMu.Lock()
	defer l.tableMu.Unlock()
	segs := append([]*segment{s}, l.segments()...)
	l.table.Store(&segs)
}

// removeSegment removes a segment's file, for good, and lets go of it.
func (l *Log) removeSegment(s *segment) error {
	if err := s.remove(); err != nil {
		return errors.Join(&FailedError{Path: s.path, Op: "remove", Err: err}, s.release())
	}
	return errors.Join(l.syncNames(), s.release())
}
