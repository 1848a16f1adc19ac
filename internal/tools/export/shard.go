package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
)

// shard is the export of one shard.
type shard struct {
	*Exporter
	name   string
	queues []admin.Queue // by ID

	sequence   int64 // of plan; -1 before the first
	plan       plan  // the last that this run knows
	fulfilled  bool  // its file and its reports of losses are published
	resumed    bool  // in this run
	identified bool  // the topic has the ID that the target names
	mismatch   bool  // the last pass may have found other queues than those of the plan
	committed  map[int32]int64
	left       atomic.Int64
}

// export writes files until the queues' ends, and moves on to the hour that is open.
func (s *shard) export(ctx context.Context, began time.Time) error {
	if len(s.queues) == 0 {
		return fmt.Errorf("the topic has no readable queue there now, so no hour is complete; if that is for good, delete %s/%s in %s",
			shardsDir, safeName(s.name), s.location)
	}
	cursors, err := s.resume(ctx)
	// The cursors' ends lie behind all messages of the hours before this one.
	proven := hourOf(began.Add(-s.Grace))
	for err == nil {
		var full bool
		if full, err = s.writeFile(ctx, cursors); err == nil && !full {
			switch next := s.nextHour(cursors, proven); {
			case !next.After(s.plan.Hour):
				return s.commit(ctx)
			case next.After(proven): // a log is in the order of store times, so a message of a later hour proves that the earlier ones are visible
				proven, err = next, s.findEnds(ctx, cursors)
			default:
				err = s.save(ctx, s.nextPlan(next, cursors), nil)
			}
		}
		if errors.Is(err, errOvertaken) {
			cursors, err = s.resume(ctx)
		}
	}
	return err
}

// nextHour is that of the earliest message that waits, or else the proven one.
func (s *shard) nextHour(cursors []*cursor, proven time.Time) time.Time {
	next, waiting := proven, false
	for _, c := range cursors {
		if head := hourOf(time.UnixMilli(c.head)); c.head != 0 && (!waiting || head.Before(next)) {
			next, waiting = head, true
		}
	}
	if !s.Until.IsZero() {
		return earliest(next, hourOf(s.Until))
	}
	return next
}

// nextPlan leads from the last plan to the cursors.
func (s *shard) nextPlan(hour time.Time, cursors []*cursor) plan {
	p := plan{Hour: hour, Queues: make([]span, max(len(s.plan.Queues), len(cursors)))}
	for i, before := range s.plan.Queues {
		p.Queues[i] = span{before.To, before.To, before.Last, before.Unread}
	}
	for i, c := range cursors {
		p.Queues[i].To, p.Queues[i].Last = c.next, c.last
	}
	return p
}

// writeFile fills one file of the open hour, if there is anything for it.
func (s *shard) writeFile(ctx context.Context, cursors []*cursor) (full bool, err error) {
	f := s.newFile(s.sequence+1, s.plan.Hour)
	defer f.discard()
	if err := s.read(ctx, cursors, f); err != nil {
		return false, err
	}
	p := s.nextPlan(s.plan.Hour, cursors)
	if !slices.ContainsFunc(p.Queues, func(q span) bool { return q.To > q.From }) {
		return false, nil
	}
	if p.Rows, p.Lost = f.rows, f.lost; p.Rows > 0 {
		if err := f.table.Close(); err != nil { // before the plan, so that a full disk leaves none
			return false, err
		}
	}
	return f.full(), s.save(ctx, p, f)
}

var errOvertaken = errors.New("another exporter has created the next plan")

// save creates the next plan, and publishes its file, which may be nil.
func (s *shard) save(ctx context.Context, p plan, f *file) error {
	name := planName(s.name, s.sequence+1)
	if p.Rows > 0 {
		topic, err := s.describe(ctx)
		if err == nil {
			err = s.checkIdentity(ctx, topic) // it may have been made anew while the file was filled
		}
		if err == nil {
			err = s.checkName(ctx, f.name, name)
		}
		if err != nil {
			return err
		}
	}
	if err := createJSON(ctx, s.location, name, p); errors.Is(err, fs.ErrExist) {
		return errOvertaken
	} else if err != nil {
		return err
	}
	s.sequence, s.plan, s.fulfilled = s.sequence+1, p, false
	if err := s.publish(ctx, p.Lost, f); err != nil {
		return err
	}
	return s.commit(ctx)
}

// checkName refuses a file that exists before its plan: a restart would take it for the published one.
func (s *shard) checkName(ctx context.Context, file, plan string) error {
	taken, err := s.location.Has(ctx, file)
	if err != nil || !taken {
		return err
	}
	if planned, err := s.location.Has(ctx, plan); err != nil || planned {
		return err
	}
	return s.foreign(file)
}

// publish fulfils the last plan.
func (s *shard) publish(ctx context.Context, lost []loss, f *file) error {
	for _, l := range lost {
		if err := s.report(ctx, l); err != nil {
			return err
		}
	}
	if f != nil && f.rows > 0 {
		switch err := f.draft.Publish(ctx); {
		case err == nil, errors.Is(err, objectstore.ErrRepeated):
			s.published(f)
		case !errors.Is(err, fs.ErrExist): // else another exporter has followed the same plan
			return err
		}
	}
	s.fulfilled = true
	return nil
}

func (s *shard) published(f *file) {
	s.update(func(total *Status) {
		total.Messages, total.Files, total.Bytes, total.Misdated = total.Messages+f.rows, total.Files+1, total.Bytes+f.bytes, total.Misdated+f.misdated
	})
	if f.misdated > 0 {
		s.warn("%s has %d messages whose store time is in another hour, because the clock of a server or of an exporter was wrong", f.name, f.misdated)
	}
}

// report puts a loss into each hour that may lack its messages. Only the first report of a loss counts.
func (s *shard) report(ctx context.Context, l loss) error {
	first := false
	for hour := s.plan.Hour; !hour.After(latest(l.LastHour, s.plan.Hour)); hour = hour.Add(time.Hour) {
		err := createJSON(ctx, s.location, fmt.Sprintf("%s/%s%s-%d-%d-%d.json", hourDir(hour), lostPrefix, safeName(s.name), l.Queue, l.From, l.To), l)
		if ignoreExist(err) != nil {
			return err
		}
		first = first || err == nil
	}
	if first {
		s.update(func(total *Status) { total.Lost += l.To - l.From })
		s.warn("queue %d of shard %s, offsets %d to %d: %s", l.Queue, s.name, l.From, l.To-1, l.Cause)
	}
	return nil
}

// commit moves the group to what is published.
func (s *shard) commit(ctx context.Context) error {
	if s.Group == "" {
		return nil
	}
	if s.committed == nil {
		s.committed = map[int32]int64{}
	}
	for i, q := range s.queues[:min(len(s.queues), len(s.plan.Queues))] {
		to := s.plan.Queues[i].To
		if at, known := s.committed[q.ID]; known && at == to {
			continue
		}
		if err := s.client.Commit(ctx, s.Group, q, to); err != nil {
			return fmt.Errorf("commit the offset of group %s: %w", s.Group, err)
		}
		s.committed[q.ID] = to
	}
	return nil
}
