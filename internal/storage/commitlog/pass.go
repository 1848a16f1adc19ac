package commitlog

import (
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/message"
)

// pass decides whether the invalid frame at r.bad is the end of the log (false), or damage that recovery can skip (true).
//
// Without other replicas, entries written with async durability are kept after damage, because no other copy exists. With sync durability,
// the bad frame is damage if a later frame proves that it was synced (judgeEnd then fails); otherwise it belongs to an unacknowledged
// write. In both modes a torn write ends the log, so that the remaining log is a prefix of what was written.
func (r *recovery) pass(to *relay) (on bool, err error) {
	if err := r.measure(); err != nil || r.dirty <= r.bad || !r.log.opts.Alone {
		return false, err
	}
	f := finder{segs: r.log.segments(), size: r.log.opts.SegmentBytes, scan: r.behind}
	defer func() { r.behind = f.scan }()
	before, known := r.last, r.Frames > 0
	if !known {
		if before, known, err = f.before(r.bad); err != nil || !known {
			return false, err
		}
	}
	after, found, err := f.next(r.bad, &before)
	if err != nil {
		return false, err
	}
	async := found && after.Flags&FlagAsync != 0
	err = r.judgeEnd()
	_, synced := errors.AsType[*CorruptError](err)
	if err != nil && (!synced || !async || before.Index != 0 && before.Flags&FlagAsync == 0) {
		return false, err
	}
	if !synced && found {
		if torn, err := f.torn(r.bad, after.Position); torn || err != nil {
			return false, err
		}
	}
	g, frames, err := f.mend(r.bad, &before, &after, r.Why)
	if g == nil && err == nil && async {
		if g, frames, err = f.bridge(r.bad, &before, &after, r.Why); errors.Is(err, errNoBridge) {
			return false, nil
		}
	}
	if g == nil || err != nil {
		return false, err
	}
	r.goOn(g, frames, to)
	return true, nil
}

// goOn takes the frames of a gap for what the log says there, and goes on behind it.
func (r *recovery) goOn(g *Gap, frames []Frame, to *relay) {
	log := r.log.opts.Log.With("entries", g.Missing(), "file", g.File, "from", int64(g.From), "to", int64(g.To), "written_between", formatTime(g.Before.Time),
		"and", formatTime(g.After.Time), "why", g.Why, "to_look_for_more", "metaq log verify "+r.log.opts.Dir)
	if g.Missing() == 0 {
		log.Error("damage in the log was put right, nothing is lost")
	} else {
		log.Error("entries are lost: the disk has damaged them; everything behind them is there")
	}
	r.Gaps = append(r.Gaps, *g)
	r.bad, r.pad = g.To, false
	for i := range frames {
		r.entry(&frames[i])
		to.add(frames[i])
	}
}

// formatTime formats a log timestamp for people.
func formatTime(ms int64) string {
	if ms == 0 {
		return "unknown"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// measure finds out how far behind the last entry there is anything but zeros.
func (r *recovery) measure() error {
	if r.dirty != 0 {
		return nil
	}
	r.dirty = r.Tail
	for _, s := range r.log.segments() {
		if s.end() <= r.Tail {
			continue
		}
		r.behind.reset(s)
		off := max(0, int64(r.Tail-s.start))
		last, err := r.behind.lastData(off)
		if err != nil {
			return err
		}
		if last > off {
			r.dirty = min(s.start+message.Position(last), r.limit)
		}
	}
	return nil
}

// judgeEnd says what has to go behind the last entry. It is an error if a frame there proves that the bad one had been synced.
func (r *recovery) judgeEnd() error {
	if err := r.measure(); err != nil {
		return err
	}
	r.CutFrames = 0
	for _, s := range r.log.segments() {
		if s.end() > r.bad && s.start < r.dirty {
			if err := r.evidence(s, max(0, int64(r.bad-s.start))); err != nil {
				return err
			}
		}
	}
	r.CutBytes = max(0, int64(r.dirty-r.Tail))
	if r.pad { // it belongs to the frame behind it, and goes with it; alone it is nothing that was torn
		r.CutBytes = max(0, r.CutBytes-HeaderSize)
	}
	r.Torn = r.CutBytes > 0
	if !r.Torn {
		r.Why = ""
	}
	return nil
}

func (r *recovery) evidence(s *segment, off int64) error {
	r.behind.reset(s)
	for {
		f, found, err := r.behind.nextFrame(off)
		if err != nil || !found || f.Position >= r.limit {
			return err
		}
		off = int64(f.end() - s.start)
		if f.Kind == KindPad || f.Index <= r.last.Index {
			continue
		}
		r.CutFrames++
		if synced := max(f.synced(), r.log.opts.KnownSynced); synced > r.bad {
			where, _ := r.log.find(r.bad)
			return &CorruptError{File: where.path, Position: r.bad, Why: fmt.Sprintf(
				"%s; but the frame at position %d (entry %d) follows, and everything below position %d had been synced",
				r.Why, f.Position, f.Index, synced)}
		}
	}
}
