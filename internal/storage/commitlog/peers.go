package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/message"
)

const (
	// minFetchStep is how far one request to the other replicas advances at least. It asks for twice as much, so that it has each frame
	// that begins in the first half.
	minFetchStep = 16 << 20
	// droppedWait is how long a replica that answers [ErrDropped] counts as one that may have the bytes. This log is probably about to
	// delete the segment too, and other replicas have copied the records that are still needed.
	droppedWait = time.Minute
)

// Peer is another replica of a log.
type Peer struct {
	Name string
	// Read returns the result of [Log.ReadForPeer] there. With an error it may return the first bytes.
	Read func(ctx context.Context, s Span) ([]byte, error)
}

// Replicas is what a repair has to know about the other replicas.
type Replicas struct {
	Peers []Peer
	// Committed is the position before which all replicas have the same bytes. No entry before it has a later term than Term.
	Committed message.Position
	Term      uint64
}

// ReadForPeer returns a span of one segment as the file has it, for the repair of another replica. The bytes are not verified, because even a
// damaged copy can help. If the disk cannot read some pages, they are zeros, and an error is returned too. Any goroutine may call it.
func (l *Log) ReadForPeer(ctx context.Context, s Span) ([]byte, error) {
	if s.From < 0 || s.To <= s.From || s.To > min(l.segmentAfter(s.From+1), l.Written()) || int64(s.size()) > 2*max(l.limit, maxInspectedBytes) {
		return nil, fmt.Errorf("%w: [%d, %d) is no small part of one segment", ErrBeyondTail, s.From, s.To)
	}
	b, unreadable, err := l.readDamage(ctx, s)
	if err != nil {
		return nil, err
	}
	return b, unreadable
}

// fetcher repairs a damaged part with the frames of other replicas.
type fetcher struct {
	Replicas
	log    *Log
	damage *Damage
	since  time.Time // when the damage was found

	written []Span
	doubt   error // why a replica may have frames that it has not sent
}

func (f *fetcher) run(ctx context.Context) error {
	step, end := message.Position(max(f.log.limit, minFetchStep)), min(f.damage.To, f.Committed)
	for from := f.damage.From; from < end && len(f.Peers) > 0; {
		w := &patchwork{fetcher: f, Span: Span{from, min(from+2*step, end)}}
		w.needed = Span{from, min(from+step, end)}
		if err := w.fetch(ctx); err != nil {
			return err
		}
		if err := w.write(ctx); err != nil {
			return err
		}
		from = w.needed.To
		if i := slices.IndexFunc(w.covered, Span{from - 1, from}.Overlaps); i >= 0 {
			from = w.covered[i].To
		}
	}
	return nil
}

// patchwork collects the intact frames of a span from several copies.
type patchwork struct {
	*fetcher
	Span
	needed  Span // the beginning of the span; the next patchwork covers the rest
	bytes   []byte
	covered []Span // by frames in bytes; in order, apart
	parts   []patchPart
}

// patchPart is adjacent frames from one source. The body of a pad is left out.
type patchPart struct {
	Span
	source string
}

// answer is a peer's copy of a span.
type answer struct {
	peer  string
	bytes []byte
	err   error
}

// fetch asks all peers at once, so that one that hangs delays nothing, until it has the needed frames.
func (w *patchwork) fetch(ctx context.Context) error {
	own, _, err := w.log.readDamage(ctx, w.Span)
	if err != nil {
		return err
	}
	w.bytes = slices.Clone(own)
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	answers := make(chan answer, len(w.Peers))
	for _, p := range w.Peers {
		asking.Go(func() {
			b, err := p.Read(ctx, w.Span)
			answers <- answer{p.Name, b[:min(len(b), w.size())], err}
		})
	}
	var copies []answer
	for range w.Peers {
		a := <-answers
		if a.err == nil && len(a.bytes) < w.size() {
			a.err = errors.New("its log does not reach that far yet")
		}
		if a.err != nil && (!errors.Is(a.err, ErrDropped) || time.Since(w.since) < droppedWait) {
			w.doubt = errors.Join(w.doubt, fmt.Errorf("%s: %w", a.peer, a.err))
		}
		w.take(a.bytes, a.peer)
		for _, other := range copies {
			w.take(majority(own, a.bytes, other.bytes), other.peer+" and "+a.peer)
		}
		copies = append(copies, a)
		if len(w.covered) > 0 && w.covered[0].contains(w.needed) {
			break
		}
	}
	return nil
}

// majority returns the bits that two of three copies have. That restores a frame of which each replica has damaged another part.
func majority(a, b, c []byte) []byte {
	out := make([]byte, min(len(a), len(b), len(c)))
	for i := range out {
		out[i] = a[i]&b[i] | a[i]&c[i] | b[i]&c[i]
	}
	return out
}

// take adds the intact frames of a copy that are still missing.
func (w *patchwork) take(b []byte, source string) {
	end := w.log.segmentAfter(w.From + 1)
	for at, ok := nextHeader(b, 0, w.From, end); ok; at, ok = nextHeader(b, at, w.From, end) {
		h := readHeader(b[at:])
		if h.stored() > len(b)-at || checkSum(&h, b[at:]) != "" {
			at++
			continue
		}
		frame, span := b[at:at+h.stored()], Span{h.Position, h.end()}
		if !slices.ContainsFunc(w.covered, func(s Span) bool { return s.contains(span) }) && w.belongs(&h, frame, source) {
			copy(w.bytes[at:], frame)
			w.add(patchPart{Span{h.Position, h.Position + message.Position(len(frame))}, source})
			if end-span.To < HeaderSize { // those bytes mean nothing
				span.To = end
			}
			w.covered = join(w.covered, span)
		}
		at += len(frame)
	}
}

func (w *patchwork) add(p patchPart) {
	if n := len(w.parts); n > 0 && w.parts[n-1].To == p.From && w.parts[n-1].source == p.source {
		w.parts[n-1].To = p.To
	} else {
		w.parts = append(w.parts, p)
	}
}

// belongs reports whether an intact frame of a peer is the one that this log had.
func (w *patchwork) belongs(h *Header, frame []byte, source string) bool {
	before, after := &w.damage.before, &w.damage.after
	switch {
	case h.Flags&FlagLost != 0: // the peer has lost the entry, and this log may have had the entry itself
		return bytes.HasPrefix(w.bytes[h.Position-w.From:], frame[:HeaderSize])
	case h.end() > w.damage.To && h.Kind != KindPad:
	case h.Kind == KindPad && after.Size == 0:
		return true
	case h.Kind != KindPad && h.Index > before.Index && h.Term >= before.Term && h.Term <= w.Term && (after.Index == 0 || h.Index < after.Index && h.Term <= after.Term):
		return true
	}
	w.doubt = fmt.Errorf("%s: it has another entry at position %d", source, h.Position)
	return false
}

// write writes the frames to the log.
func (w *patchwork) write(ctx context.Context) error {
	for _, p := range w.parts {
		if err := w.log.restore(ctx, p.From, w.bytes[p.From-w.From:p.To-w.From], p.source); err != nil {
			return err
		}
		w.written = join(w.written, p.Span)
	}
	return nil
}

var errWalked = errors.New("enough was read")

// RepairClosed fetches the damaged frames around a position of a log that is not open, because [Log.Recover] has refused it. It reports
// whether all of them are intact now.
func RepairClosed(ctx context.Context, opts Options, pos message.Position, peers []Peer) (repaired bool, err error) {
	l, err := Open(opts)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	// A peer sends only committed frames, and the next intact entry bounds their indexes and terms.
	replicas := Replicas{Peers: peers}
	err = Walk(l.opts.Dir, &RetryingFS{FS: l.opts.FS}, pos, func(_ string, f Frame) error {
		replicas.Committed, replicas.Term = f.Position, f.Term
		l.tail.Store(int64(f.end()))
		l.written.Store(int64(f.end()))
		return errWalked
	})
	if !errors.Is(err, errWalked) || l.lock == nil {
		return false, nil // opening the log says what is wrong
	}
	found, err := l.survey(ctx, Span{pos, pos + 1})
	if err != nil || len(found) == 0 {
		return false, err
	}
	f := fetcher{Replicas: replicas, log: l, damage: &found[0], since: time.Now()}
	if err := f.run(ctx); err != nil {
		return false, err
	}
	if found, err = l.survey(ctx, found[0].Span); err != nil || len(found) > 0 {
		return false, errors.Join(err, f.doubt)
	}
	return true, nil
}
