package shard

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// leastCheck is how many bytes a round over the log takes the time for, however small the log is: an idle server is woken seldom.
const leastCheck = 512 << 20

// Check scrubs the log in the background, repeatedly and at Options.CheckRate, until ctx ends. It treats damage as
// [commitlog.Log.Repair] does.
func (s *Shard) Check(ctx context.Context) error {
	if s.opts.CheckRate <= 0 {
		return nil
	}
	c := &checker{shard: s, ctx: ctx, rate: s.opts.CheckRate}
	for {
		err := c.round()
		if ctx.Err() != nil || errors.Is(err, errClosed) {
			return nil
		}
		if err != nil && !s.failsForGood(err) {
			s.opts.Log.Warn("the log could not be checked; it is tried again", "dir", s.opts.Dir, "error", err)
		}
		if c.wait(max(leastCheck-c.read, c.rate)) != nil {
			return nil
		}
	}
}

// CheckNow is one round of Check, as fast as the disk is, and returns the messages that are lost.
func (s *Shard) CheckNow(ctx context.Context) ([]Lost, error) {
	c := &checker{shard: s, ctx: ctx}
	err := c.round()
	return c.lost, err
}

// errClosed ends a check with its shard.
var errClosed = errors.New("shard is closed")

// checker is the state of a running Check.
type checker struct {
	shard *Shard
	ctx   context.Context
	rate  int64 // bytes a second; 0: no limit
	read  int64 // in this round
	owed  int64 // bytes whose time is still to be waited for
	lost  []Lost
}

// round checks the whole log, and raft's files.
func (c *checker) round() error {
	c.read, c.lost = 0, nil
	c.shard.repairRaftFiles()
	return c.shard.log.Check(c.ctx, c.callbacks())
}

func (c *checker) callbacks() commitlog.Checker {
	return commitlog.Checker{Pace: c.pace, Sound: soundFrame, Replicas: c.shard.replicas, Found: c.found}
}

// pace waits after what may be read in a second.
func (c *checker) pace(n int) error {
	if c.owed += int64(n); c.rate == 0 || c.owed < c.rate {
		return c.ctx.Err()
	}
	n, c.owed = int(c.owed), 0
	c.read += int64(n)
	return c.wait(int64(n))
}

// Paused reports whether background work is to wait.
func (s *Shard) Paused() bool { return s.opts.Paused != nil && s.opts.Paused() }

// wait takes the time that n bytes take, and then waits for the end of a pause.
func (c *checker) wait(n int64) error {
	err := c.sleep(n)
	for err == nil && c.shard.Paused() {
		err = c.sleep(c.rate)
	}
	return err
}

func (c *checker) sleep(n int64) error {
	t := time.NewTimer(time.Duration(float64(n) / float64(c.rate) * float64(time.Second)))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-c.ctx.Done():
		return c.ctx.Err()
	case <-c.shard.closed:
		return errClosed
	}
}

// found tells of a damaged part of the log that no replica has, and says what of it must not be read: all that does not prove to be whole.
func (c *checker) found(d commitlog.Damage) []commitlog.Span {
	s, bad := c.shard, unproven(d)
	lost := c.missing(d, bad)
	c.lost = append(c.lost, lost...)
	if _, told := s.logRepair.reported.LoadOrStore(d.Span, true); !told {
		s.opts.Log.Error("the disk has damaged a part of the log: consumers do not get the messages in it, and get all others",
			"file", d.File, "position", int64(d.From), "bytes", int64(d.To-d.From), "lost", DescribeLost(lost), "reason", d.Why,
			"do", "check the disk; nothing else is needed for now. To take the damage out of the log, stop the server and run: metaq log repair "+s.opts.Dir)
	}
	return bad
}

// damageContextBytes is how much of the log before and behind a damaged part is read to find out which messages were in it.
const damageContextBytes = 32 << 20

// missing names the messages in the bad parts of what is damaged: those that the offsets of the others around them leave out.
func (c *checker) missing(d commitlog.Damage, bad []commitlog.Span) (lost []Lost) {
	s, l, seen := c.shard, NewLosses(max(d.From, 1)), false
	if d.From < damageContextBytes {
		l = NewLosses(s.log.Start())
	}
	damaged := func() {
		if !seen {
			seen = true
			l.damaged(d, bad)
		}
	}
	end := min(s.log.Synced(), d.To+damageContextBytes)
	fs := &commitlog.RetryingFS{FS: s.opts.FS, Pace: func(int) error { return c.ctx.Err() }} // unpaced, because readers wait
	err := commitlog.Walk(s.opts.FS.PathJoin(s.opts.Dir, "log"), fs, max(0, d.From-damageContextBytes), func(_ string, f commitlog.Frame) error {
		if f.Position >= d.To {
			damaged()
		}
		if f.Position >= end {
			return errWalked
		}
		l.Entry(&f)
		if f.Position+message.Position(f.Size) >= end {
			return errWalked
		}
		return nil
	})
	if err != nil && !errors.Is(err, errWalked) {
		s.opts.Log.Warn("what is around a damaged part of the log could not be read", "position", int64(d.From), "error", err)
	}
	damaged()
	for _, gap := range l.Missing() {
		lost = append(lost, gap...)
	}
	return lost
}

// errWalked ends a walk.
var errWalked = errors.New("enough was read")

// unproven returns the spans of a damaged part that are not provably intact records. The position and the body of an intact record are
// right, and a packed record's check or the log's checksums from before the damage confirm the rest. Where the log has no such checksums, a
// following record or readable commands have to do: without them the damage may have begun in the properties, which have no checksum.
func unproven(d commitlog.Damage) (bad []commitlog.Span) {
	for frame := range d.Frames() { // what shows in one frame explains nothing about another
		bad = append(bad, unprovenInFrame(frame)...)
	}
	return bad
}

func unprovenInFrame(d commitlog.Damage) (bad []commitlog.Span) {
	var all []packed.Remnant
	bases := map[message.Position]bool{}
	for r := range packed.Remnants(d.Bytes, d.From, 0, len(d.Bytes)) {
		all = append(all, *r)
		if r.Member {
			bases[r.Base] = true
		}
	}
	seen, end := false, d.From // seen: where the damage is
	for i := range all {
		r := &all[i]
		seen = seen || r.CheckBody() != nil || r.Position != end && r.Position != d.From+commitlog.HeaderSize
		end = r.End()
	}
	seen = seen || d.Bytes != nil && !soundCommands(d.Bytes[end-d.From:])
	from := d.From
	for i := range all {
		r := &all[i]
		span := commitlog.Span{From: r.Position, To: r.End()}
		proven := r.Member || bases[r.Position] || slices.ContainsFunc(d.Intact, func(s commitlog.Span) bool { return s.From <= span.From && span.To <= s.To })
		followed := i+1 < len(all) && all[i+1].Position == r.End() || soundCommands(d.Bytes[r.End()-d.From:])
		if r.CheckBody() == nil && (proven || seen && followed && !slices.ContainsFunc(d.Changed, span.Overlaps)) {
			bad, from = append(bad, commitlog.Span{From: from, To: r.Position}), r.End()
		}
	}
	return slices.DeleteFunc(append(bad, commitlog.Span{From: from, To: d.To}), func(s commitlog.Span) bool { return s.From == s.To })
}

// damaged takes a damaged part, of which some spans are bad and the rest are whole records.
func (l *Losses) damaged(d commitlog.Damage, bad []commitlog.Span) {
	if d.Bytes == nil {
		l.Gap()
		return
	}
	at := 0
	wholeUntil := func(end int) {
		for r := range packed.Remnants(d.Bytes, d.From, at, end) {
			l.whole(&r.Record)
		}
	}
	for _, s := range bad {
		from, to := int(s.From-d.From), int(s.To-d.From)
		wholeUntil(from)
		l.Gap()
		l.Remains(d.Bytes, d.From, from, to)
		at = to
	}
	wholeUntil(len(d.Bytes))
}

// soundFrame reports whether a frame's content is plausible: every record has the right position and body, and every command can be read.
func soundFrame(f commitlog.Frame) bool {
	if f.Kind != commitlog.KindMessages {
		return true
	}
	records := packed.NewReader(f.Payload)
	var r message.Record
	for range f.Count {
		at := f.Position + commitlog.HeaderSize + message.Position(records.Offset())
		if records.Parse(&r) != nil || r.Position != at || r.CheckBody() != nil {
			return false
		}
	}
	return soundCommands(records.Rest())
}

// soundCommands reports whether every command of a run can be read.
func soundCommands(run []byte) bool {
	commands := entry.NewReader(run)
	for c, ok := commands.Next(); ok; c, ok = commands.Next() {
		if _, err := c.Parse(); err != nil {
			return false
		}
	}
	return commands.Err() == nil
}
