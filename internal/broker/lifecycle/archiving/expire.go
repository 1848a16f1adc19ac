package archiving

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/archive"
)

const (
	// expirySteps bounds the expiries that a series has to remember: there is at most one in such a fraction of the grace period.
	expirySteps = 64
	// cleanTime is how long deletions may keep uploads waiting.
	cleanTime = 10 * time.Second
)

// clean trims the messages that topics no longer keep, and deletes objects whose grace period is over.
func (u *uploader) clean(ctx context.Context) (failed error) {
	if u.ownsObjects() {
		failed = u.checkOwner(ctx)
	} else {
		failed = u.removeOwnerFile(ctx)
	}
	now, deadline := u.store.Ages.Look(), time.Now().Add(cleanTime)
	for _, s := range u.store.Archive.All() {
		if !s.Deleted && s.Live < s.Next {
			failed = cmp.Or(failed, u.trim(ctx, s, &now), u.expire(ctx, s, &now))
		}
		failed = cmp.Or(failed, u.deleteExpired(ctx, s, &now, deadline))
	}
	planned := u.store.Archive.Planned()
	for _, name := range slices.Sorted(maps.Keys(planned)) {
		if failed == nil && time.Now().Before(deadline) && !u.uses(name) && u.graceIsOver(planned[name], &now) {
			if failed = u.delete(ctx, name); failed == nil {
				failed = u.store.Do(ctx, &entry.ForgetObjects{Orphan: name})
			}
		}
	}
	return failed
}

func (s *Service) graceIsOver(since archive.Moment, now *clock.Moment) bool {
	return now.Of(since.Position, since.Time) > s.store.Config().ArchiveGrace.Milliseconds()
}

// trim moves the smallest offsets behind the objects whose newest message is older than the topic's retention.
func (s *Service) trim(ctx context.Context, series *archive.Series, now *clock.Moment) error {
	t, _ := s.store.Topic(series.Topic)
	keep := cmp.Or(entry.RetentionTime(t.Attributes), s.store.Config().RetentionTime)
	if keep <= 0 || keep == entry.Forever {
		return nil
	}
	young, _, err := s.store.Archive.Search(series, series.Live, func(o *entry.Object) bool { return now.Of(o.Last, o.Newest) <= keep.Milliseconds() })
	if err != nil || young == series.Live {
		return err
	}
	old, err := s.store.Archive.Object(series, young-1)
	if err != nil || !series.Reaches(old) {
		return err
	}
	s.registry.Changing.Lock() // a new topic of the name has other messages at these offsets
	defer s.registry.Changing.Unlock()
	if s.store.Archive.Of(series.Topic) != series {
		return nil
	}
	return s.retention.TrimTo(ctx, &entry.TrimQueues{Topic: series.Topic, Items: old.Ends, Reason: "retention of the topic"})
}

// expire starts the grace period of the objects that no longer contain live messages of any queue.
func (s *Service) expire(ctx context.Context, series *archive.Series, now *clock.Moment) error {
	if n := len(series.Expiries); n > 0 {
		if last := series.Expiries[n-1]; now.Of(last.Position, last.Time) < s.store.Config().ArchiveGrace.Milliseconds()/expirySteps {
			return nil
		}
	}
	c := entry.ExpireObjects{Series: series.ID, From: series.Live}
	for c.Before = c.From; c.Before < series.Next; c.Before++ {
		o, err := s.store.Archive.Object(series, c.Before)
		if err != nil {
			return err
		}
		if series.Reaches(o) {
			break
		}
		c.Bytes, c.Messages = c.Bytes+o.Bytes, c.Messages+o.Messages
	}
	if c.Before == c.From {
		return nil
	}
	return s.store.Do(ctx, &c)
}

// deleteExpired deletes the objects of a series whose grace period is over, until a deadline.
func (u *uploader) deleteExpired(ctx context.Context, series *archive.Series, now *clock.Moment, deadline time.Time) (err error) {
	due := series.First
	for _, e := range series.Expiries {
		if !u.graceIsOver(e.Moment, now) {
			break
		}
		due = e.Before
	}
	next := min(max(series.First, series.Own), due) // the original's objects are only forgotten
	for next < due && err == nil && time.Now().Before(deadline) {
		var o *entry.Object
		if o, err = u.store.Archive.Object(series, next); err == nil {
			err = u.delete(ctx, o.Name)
		}
		if err == nil {
			next++
		}
	}
	if next == series.First {
		return err
	}
	return cmp.Or(u.store.Do(ctx, &entry.ForgetObjects{Series: series.ID, Before: next}), err)
}

func (u *uploader) delete(ctx context.Context, name string) error {
	bucket := u.store.Config().Archive
	if bucket == nil {
		return config.ErrNoArchive
	}
	if err := cmp.Or(u.checkOwner(ctx), u.store.StillLeads(ctx)); err != nil { // the next leader may have other plans, after a takeover too
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, putTime)
	defer cancel()
	if err := bucket.Delete(ctx, name); err != nil {
		return fmt.Errorf("delete %s: %w", name, err)
	}
	u.Deletions.Add(1)
	return nil
}
