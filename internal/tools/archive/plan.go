package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// Plan is the backup data that a restore reads.
type Plan struct {
	*Manifest
	At      time.Time // the moment that is restored
	Damaged []string  // the IDs of earlier backups that reach the moment, and were passed over

	archive *Archive
	whole   bool     // each log to its end
	earlier []string // the IDs of the backups before, oldest first
}

// Plan chooses the backup with the given ID, else the first intact backup that covers the given time, else the newest backup.
func (a *Archive) Plan(ctx context.Context, id string, at time.Time) (*Plan, error) {
	ids, err := a.someIDs(ctx)
	if err != nil {
		return nil, err
	}
	var damaged []string
	if id == "" {
		id = ids[len(ids)-1]
		if i, _ := slices.BinarySearch(ids, at.UTC().Format(idLayout)); !at.IsZero() && i < len(ids) {
			passed, err := a.countDamaged(ctx, ids[i:], at)
			if err != nil {
				return nil, err
			}
			id, damaged = ids[i+passed], ids[i:i+passed]
		}
	}
	m, err := a.Read(ctx, id)
	if err != nil {
		return nil, err
	}
	p := &Plan{Manifest: m, At: at, Damaged: damaged, archive: a, whole: at.IsZero(), earlier: ids[:max(slices.Index(ids, id), 0)]}
	switch {
	case p.whole:
		p.At = m.Time
	case at.After(m.Time):
		return nil, fmt.Errorf("backup %s ends at %s, before %s: if the cluster still runs, create another backup first", id, stamp(m.Time), stamp(at))
	case at.Before(m.Since()):
		return nil, fmt.Errorf("no backup has %s, because retention had deleted the log: the next time that can be restored is %s; see `metaq backup list`",
			stamp(at), stamp(m.Since()))
	}
	return p, nil
}

// countDamaged counts the backups before the first that has all its files and can be restored to a time; 0 if there is none. It reads no object:
// later backups share a damaged one until it is deleted.
func (a *Archive) countDamaged(ctx context.Context, ids []string, at time.Time) (int, error) {
	if len(ids) == 1 {
		return 0, nil
	}
	stored, err := a.objectSizes(ctx)
	if err != nil {
		return 0, err
	}
	for i, id := range ids {
		switch m, err := a.Read(ctx, id); {
		case errors.Is(err, ErrDamaged):
		case err != nil || at.Before(m.Since()):
			return 0, err
		case !slices.ContainsFunc(slices.Collect(m.objects), func(o Object) bool { return stored[o.name()] != o.Stored }):
			return i, nil
		}
	}
	return 0, nil
}

func stamp(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }

// String identifies what is restored.
func (p *Plan) String() string {
	return "backup " + p.ID() + " at " + p.At.UTC().Format(time.RFC3339Nano)
}

// Source is the part of a plan for one shard.
type Source struct {
	*Shard
	// Until is the time up to which the shard is restored. It is before that of the plan for a shard that was removed or lost before the backup.
	Until time.Time

	plan *Plan
	base Base
}

// Source finds a shard as it was at the plan's time; nil if no backup has it. The shard had an epoch then, and was added with firstEpoch. Both are
// 0 for the control shard.
func (p *Plan) Source(ctx context.Context, name string, firstEpoch, epoch int) (*Source, error) {
	for m, earlier := p.Manifest, p.earlier; m != nil; {
		switch s := m.shard(name); {
		case s == nil || s.Epoch != 0 && s.Epoch < firstEpoch:
		case p.whole || s.Epoch == epoch:
			return p.source(m, s), nil
		default:
			if begun, err := p.hadBegun(ctx, s); err != nil {
				return nil, err
			} else if begun {
				return p.source(m, s), nil
			}
		}
		if m.Time.Before(p.At) { // the shard was added later
			break
		}
		for m = nil; m == nil && len(earlier) > 0; earlier = earlier[:len(earlier)-1] {
			var err error
			if m, err = p.archive.Read(ctx, earlier[len(earlier)-1]); err != nil && !errors.Is(err, ErrDamaged) {
				return nil, err
			}
		}
	}
	return nil, nil
}

// hadBegun says whether a log of another epoch, or of an unknown one, had entries at the plan's time. If not, it is that of a later shard of the
// name, or has replaced a log that was lost.
func (p *Plan) hadBegun(ctx context.Context, s *Shard) (begun bool, err error) {
	if len(s.Log) == 0 || s.Log[0].From > 0 || s.Log[0].Last.Time <= p.At.UnixMilli() {
		return true, nil
	}
	p.archive.advance(0, s.Log[0].Bytes)
	_, err = p.archive.getPart(ctx, s.Log[0], func(h commitlog.Header) { begun = begun || h.Time <= p.At.UnixMilli() })
	return begun, err
}

func (p *Plan) source(m *Manifest, shard *Shard) *Source {
	s := &Source{Shard: shard, Until: p.At, plan: p, base: shard.Bases[0]}
	if m.Time.Before(p.At) {
		s.Until = m.Time
	}
	for _, b := range s.Bases {
		if !b.Time.After(p.At) {
			s.base = b
		}
	}
	return s
}

// Base reads the base snapshot. It returns nil if the log is complete from its beginning.
func (s *Source) Base(ctx context.Context) io.Reader {
	if s.base.Start == 0 {
		return nil
	}
	for _, o := range s.base.Objects {
		s.plan.archive.advance(0, o.Bytes)
	}
	return s.plan.archive.join(ctx, s.base.Objects)
}

// Frames calls write with the verified frames from a position on, up to the first that was written after the plan's time.
func (s *Source) Frames(ctx context.Context, from message.Position, write func(pos message.Position, frames []byte) error) error {
	from = max(from, s.base.Start)
	late := func(pos message.Position, ms int64) bool {
		return !s.plan.whole && pos >= s.base.Position && ms > s.plan.At.UnixMilli()
	}
	parts := slices.DeleteFunc(slices.Clone(s.Log), func(p Part) bool { return p.end() <= from })
	if i := slices.IndexFunc(parts, func(p Part) bool { return late(p.Last.Position, p.Last.Time) }); i >= 0 {
		parts = parts[:i+1]
	}
	for _, p := range parts {
		s.plan.archive.advance(0, p.Bytes)
	}
	for _, p := range parts {
		begin, end := max(from, p.From), p.end()
		frames, err := s.plan.archive.getPart(ctx, p, func(h commitlog.Header) {
			if late(h.Position, h.Time) {
				end = min(end, h.Position)
			}
		})
		if err == nil && begin < end {
			err = write(begin, frames[begin-p.From:end-p.From])
		}
		if err != nil || end < p.end() {
			return err
		}
	}
	return nil
}

// Location returns the location of the backup.
func (p *Plan) Location() string { return p.archive.Store.String() }
