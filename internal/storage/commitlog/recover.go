package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// loadBytes is how much of the log recovery puts into the ring. More would only make an idle server larger: older parts are in the page cache.
const loadBytes = 8 << 20

// Recovery says what recovery found.
type Recovery struct {
	From, Tail          message.Position
	Frames              int   // frames that were verified, pads not counted
	Bytes               int64 // from From to Tail
	LastTerm, LastIndex uint64
	LastTime            int64 // ms; of the newest entry; 0 when there was none behind From
	Segments            int
	// Torn says that the log ended in the middle of something: CutBytes from Tail on were removed, with CutFrames whole frames among them.
	// None of it had been synced. Why says what the first bad frame's problem was.
	Torn      bool
	CutBytes  int64
	CutFrames int
	Why       string
	// Gaps are what the disk has lost in the middle; the log goes on behind each of them.
	Gaps []Gap
	// Rewritten is how many bytes were written again, because nothing said that they had been synced.
	Rewritten int64
	Took      time.Duration
}

// recovery is the state of a running Recover.
type recovery struct {
	log  *Log
	scan scanner
	see  func(*Frame) any
	last Header // of the last entry
	Recovery

	pad    bool             // a pad was passed behind the last entry
	bad    message.Position // where a frame should begin and none does
	dirty  message.Position // end of the last byte behind bad that is not zero; 0 until somebody had to know
	synced message.Position // up to which the entries say that the log had been synced
	behind scanner          // scans the bytes after a bad frame

	limit    message.Position // from the truncation record: frames from here on are invalid
	cutWaits bool             // the disk took no writes for finishCut
}

// Recover makes the log ready for use. It verifies every frame from a position on, which must be 0 or where a frame may begin and up to which the
// log is known to have been synced (the checkpoint of the views), and calls fn with each entry in order; the frame is valid until fn returns.
//
// Where the first frame is bad, out of order, or missing, the log ends, if that may be what a power cut leaves: then the rest is removed and Recovery says
// so. If a frame further behind proves that the bad one had been synced ([CorruptError]), or comes from a newer program, nothing is changed.
// An empty directory becomes a log that starts at position 0. Damage below from is found by [Verify].
//
// fn runs in another goroutine, while later entries are verified. look, if there is one, is called with each as soon as it is, before fn; what it
// returns is in [Frame.Seen] then.
func (l *Log) Recover(from message.Position, look func(*Frame) any, fn func(*Frame) error) (Recovery, error) {
	if err := l.Err(); err != nil {
		return Recovery{}, err
	}
	if l.ahead != nil {
		return Recovery{}, fmt.Errorf("recover log %s: it was recovered already", l.opts.Dir)
	}
	begin := time.Now()
	r := &recovery{log: l, see: look, limit: math.MaxInt64, Recovery: Recovery{From: from, Tail: from}, scan: scanner{still: true}, behind: scanner{still: true}}
	if err := r.run(fn); err != nil {
		return r.Recovery, fmt.Errorf("recover log %s: %w", l.opts.Dir, l.advise(err))
	}
	r.Segments, r.Took, r.Bytes = len(l.segments()), time.Since(begin), int64(r.Tail-from)
	log := l.opts.Log.Info
	if r.Torn {
		log = l.opts.Log.Warn
	}
	log("log recovered", "from", int64(from), "tail", int64(r.Tail), "frames", r.Frames, "segments", r.Segments, "torn", r.Torn,
		"cut bytes", r.CutBytes, "cut frames", r.CutFrames, "took", r.Took)
	return r.Recovery, nil
}

func (r *recovery) run(fn func(*Frame) error) error {
	err := r.finishCut()
	if r.cutWaits = errors.Is(err, ErrFull); err != nil && !r.cutWaits {
		return err
	}
	if err := r.begin(); err != nil {
		return err
	}
	if err := r.fold(fn); err != nil {
		return err
	}
	if r.Frames == 0 {
		if err := r.reaches(); err != nil {
			return err
		}
	}
	if err := r.judgeEnd(); err != nil {
		return err
	}
	if err := r.load(); err != nil {
		return err
	}
	for _, s := range r.log.segments() {
		if f := s.file.Load(); f != nil {
			pagecache.SetRandomAccess(f, false)
		}
	}
	return r.finish()
}

// begin checks that the log has the position that recovery starts from.
func (r *recovery) begin() error {
	l := r.log
	segs := l.segments()
	if len(segs) == 0 {
		if r.From != 0 {
			return &CorruptError{File: l.opts.Dir, Position: 0, Why: fmt.Sprintf("there are no segments, but the log should reach position %d", r.From)}
		}
		if err := l.takeLock(); err != nil {
			return err
		}
		s, err := l.makeSegment(0)
		if err != nil {
			return l.classifyWriteError(err)
		}
		l.addSegment(s)
		return nil
	}
	if r.From < segs[0].start {
		return fmt.Errorf("%w: position %d, the log starts at %d", ErrDropped, r.From, segs[0].start)
	}
	if last := segs[len(segs)-1]; r.From > last.end() {
		return &CorruptError{File: last.path, Position: last.end(), Why: fmt.Sprintf("the log ends here, but should reach position %d", r.From)}
	}
	for _, s := range segs {
		if s.start >= r.From {
			break
		}
		if err := s.readFirst(); err != nil {
			return err
		}
	}
	return nil
}

// fold verifies frames until there is none, which is r.bad, and has fn called with them meanwhile.
func (r *recovery) fold(fn func(*Frame) error) error {
	to := newRelay(r.see, fn)
	r.scan.exchange = to.exchange
	err := r.verify(to)
	r.scan.exchange = nil
	return cmp.Or(to.finish(), err) // fn's comes first: it is about a frame further in front
}

func (r *recovery) verify(to *relay) error {
	r.bad = r.From
	r.scan.reset(nil) // a cut may have changed what it read
	for {
		s, ok := r.log.find(r.bad)
		if !ok || r.bad >= r.limit {
			return nil
		}
		if r.scan.seg != s {
			r.scan.reset(s)
		}
		off := int64(r.bad - s.start)
		if s.size-off < HeaderSize {
			r.bad = s.end()
			continue
		}
		f, why, unsupported, err := r.scan.frame(off)
		if err != nil {
			return err
		}
		if unsupported {
			return &CorruptError{File: s.path, Position: r.bad, Why: why, Newer: true}
		}
		if why == "" && f.Kind != KindPad {
			why = entryID{r.last.Term, r.last.Index}.follows(&f.Header)
		}
		if why != "" {
			r.Why = why
			if on, err := r.pass(to); err != nil || !on {
				return err
			}
			continue
		}
		r.bad = f.end()
		if r.pad = f.Kind == KindPad; r.pad {
			continue
		}
		r.entry(&f)
		if !to.add(f) {
			return nil
		}
	}
}

// entry takes a good frame into account.
func (r *recovery) entry(f *Frame) {
	s := r.scan.seg
	if f.Position >= s.end() || f.Position < s.start { // of a gap
		s, _ = r.log.find(f.Position)
	}
	if f.Position == s.start {
		s.firstIndex.Store(f.Index)
		s.firstTime.Store(f.Time)
	}
	s.lastTime.Store(f.Time)
	r.last = f.Header
	r.synced = max(r.synced, f.synced())
	r.LastTerm, r.LastIndex, r.LastTime = f.Term, f.Index, f.Time
	r.Frames++
	r.Tail = f.end()
}

// reaches makes sure that the log goes as far as From, where no frame begins: views that know more than the log has are not to be believed. Bytes
// right before From that are not zero are enough; if there are none, the frames of that segment are followed.
func (r *recovery) reaches() error {
	if r.From == r.log.Start() {
		return nil
	}
	s := r.log.segmentOf(r.From - 1)
	r.scan.reset(s)
	to := int64(r.From - s.start)
	b, err := r.scan.bytes(max(0, to-HeaderSize), int(min(to, HeaderSize)))
	if err != nil || !bytes.Equal(b, zeroWindow[:len(b)]) {
		return err
	}
	off := int64(0)
	for off < to && s.size-off >= HeaderSize {
		f, why, _, err := r.scan.frame(off)
		if err != nil {
			return err
		}
		if why != "" {
			return &CorruptError{File: s.path, Position: s.start + message.Position(off), Why: fmt.Sprintf("%s, but the log should reach position %d", why, r.From)}
		}
		off += int64(f.Size)
	}
	return nil
}

// patch makes of bytes at a position what they will be on the disk once all gaps are closed.
func (r *recovery) patch(b []byte, pos message.Position) {
	for _, g := range r.Gaps {
		for _, p := range g.patches {
			if from, to := max(p.pos, pos), min(p.pos+message.Position(len(p.bytes)), pos+message.Position(len(b))); from < to {
				copy(b[from-pos:to-pos], p.bytes[from-p.pos:])
			}
		}
	}
}

// load puts the newest part of the log into the ring.
func (r *recovery) load() error {
	l := r.log
	pos := max(r.From, r.Tail-message.Position(min(loadBytes, l.ring.size/2))) // what is before was not verified
	l.ring.start(pos)
	for pos < r.Tail {
		s, ok := l.find(pos)
		if !ok {
			return fmt.Errorf("no segment holds position %d", pos)
		}
		n := min(l.ring.maxFrame(), scanBytes, int64(min(s.end(), r.Tail)-pos))
		b := l.ring.space(pos, int(n))
		if err := s.readAt(b, int64(pos-s.start)); err != nil {
			return err
		}
		r.patch(b, pos)
		l.ring.publish(pos, int(n))
		pos += message.Position(n)
	}
	return nil
}
