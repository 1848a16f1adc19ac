package shard

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// leastCheck is how many bytes a round over the log takes the time for, however small the log is: an idle server is woken seldom.
const leastCheck = 512 << 20

// Check scrubs the log in the background, repeatedly and at Options.CheckRate, until ctx ends. It repairs damage where the original bytes
// are known. Other damage is reported, and reads of it fail with [commitlog.ErrDamaged].
func (s *Shard) Check(ctx context.Context) error {
	if s.opts.CheckRate <= 0 {
		return nil
	}
	c := &checker{shard: s, ctx: ctx, rate: s.opts.CheckRate, told: map[message.Position]bool{}}
	for {
		err := c.round()
		if ctx.Err() != nil || errors.Is(err, errClosed) {
			return nil
		}
		if err != nil {
			s.opts.Log.Warn("the log could not be checked; it is tried again", "dir", s.opts.Dir, "error", err)
		}
		if c.wait(max(leastCheck-c.read, c.rate)) != nil {
			return nil
		}
	}
}

// CheckNow is one round of Check, as fast as the disk is, and returns the messages that are lost.
func (s *Shard) CheckNow(ctx context.Context) ([]Lost, error) {
	c := &checker{shard: s, ctx: ctx, told: map[message.Position]bool{}}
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
	told  map[message.Position]bool
	lost  []Lost
}

// round checks the whole log.
func (c *checker) round() error {
	c.read, c.lost = 0, nil
	return c.shard.log.Check(commitlog.Checker{Pace: c.pace, Sound: soundFrame, Found: c.found})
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

// found tells of a damaged part of the log, and says what of it must not be read: all that does not prove to be whole.
func (c *checker) found(d commitlog.Damage) []commitlog.Span {
	s, bad := c.shard, unproven(d)
	lost := c.missing(d, bad)
	c.lost = append(c.lost, lost...)
	if !c.told[d.From] {
		c.told[d.From] = true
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
	fs := &commitlog.RetryingFS{FS: s.opts.FS, Pace: c.pace}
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

// unproven returns the spans of a damaged part that are not provably intact records. A record is intact if its position and body are right,
// and if it is confirmed by a packed record's check, by a following record or by readable commands. If nothing follows, the damage may have
// begun in the record's properties, which have no checksum.
func unproven(d commitlog.Damage) (bad []commitlog.Span) {
	var all []packed.Remnant
	bases := map[message.Position]bool{}
	for r := range packed.Remnants(d.Bytes, d.From, 0, len(d.Bytes)) {
		all = append(all, *r)
		if r.Member {
			bases[r.Base] = true
		}
	}
	from, seen := d.From, false // seen: where the damage is
	add := func(to message.Position) {
		if to > from {
			bad = append(bad, commitlog.Span{From: from, To: to})
		}
	}
	for i := range all {
		r := &all[i]
		whole := r.CheckBody() == nil
		seen = seen || !whole || r.Position != from && r.Position != d.From+commitlog.HeaderSize
		if whole && (r.Member || bases[r.Position] || i+1 < len(all) && all[i+1].Position == r.End() || soundCommands(d.Bytes[r.End()-d.From:])) {
			add(r.Position)
			from = r.End()
		}
	}
	if d.Bytes == nil || !seen && soundCommands(d.Bytes[from-d.From:]) { // it is in what nothing proves
		return []commitlog.Span{d.Span}
	}
	add(d.From + message.Position(len(d.Bytes)))
	return bad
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
