package archive

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// Plan is what a restore reads.
type Plan struct {
	*Manifest
	At time.Time // the moment that is restored

	archive *Archive
	whole   bool   // each log to its end
	earlier string // the ID of the backup before, or ""
}

// Plan chooses a backup: the one with an ID, else the first that reaches a time, else the newest.
func (a *Archive) Plan(ctx context.Context, id string, at time.Time) (*Plan, error) {
	ids, err := a.someIDs(ctx)
	if err != nil {
		return nil, err
	}
	if id == "" {
		id = ids[len(ids)-1]
		if i, _ := slices.BinarySearch(ids, at.UTC().Format(idLayout)); !at.IsZero() && i < len(ids) {
			id = ids[i]
		}
	}
	m, err := a.Read(ctx, id)
	if err != nil {
		return nil, err
	}
	p := &Plan{Manifest: m, At: at, archive: a, whole: at.IsZero()}
	if i := slices.Index(ids, id); i > 0 {
		p.earlier = ids[i-1]
	}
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

func stamp(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }

// String identifies what is restored.
func (p *Plan) String() string {
	return "backup " + p.ID() + " at " + p.At.UTC().Format(time.RFC3339Nano)
}

// Source is the part of a plan for one shard.
type Source struct {
	*Shard
	// Until is the time up to which the shard is restored. It is before that of the plan for a shard that was removed before the backup.
	Until time.Time

	plan *Plan
	base Base
}

// Source finds a shard; nil if no backup has it.
func (p *Plan) Source(ctx context.Context, name string) (*Source, error) {
	s := &Source{Shard: p.shard(name), Until: p.At, plan: p}
	if s.Shard == nil && p.earlier != "" {
		m, err := p.archive.Read(ctx, p.earlier)
		if err != nil {
			return nil, err
		}
		s.Shard, s.Until = m.shard(name), m.Time
	}
	if s.Shard == nil {
		return nil, nil
	}
	s.base = s.Bases[0]
	for _, b := range s.Bases {
		if !b.Time.After(p.At) {
			s.base = b
		}
	}
	return s, nil
}

// Base reads the base; nil if the log has its beginning.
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

// Place names where the backup is.
func (p *Plan) Place() string { return p.archive.Place.String() }
