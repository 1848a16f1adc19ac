package alarm

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

const (
	alarms = records.Table[tracked]("alarms")
	outbox = records.Table[notice]("alarm-outbox")

	// saveTimeout is how long a notification waits for a stalled save, and also the pause after a failed save.
	saveTimeout = 5 * time.Second
)

// load creates a watch from the records that the previous leader has stored.
func (s *Service) load() *watch {
	w := s.newWatch()
	for row := range alarms.Ascend(s.records, "") {
		a := row.Value
		w.alarms[key{a.Kind, a.Subject}], w.revision = &a, max(w.revision, a.Revision)
	}
	for row := range outbox.Ascend(s.records, "") {
		n := row.Value
		w.queue(n.Receiver).notices[row.Key], w.revision = &n, max(w.revision, n.Revision)
	}
	w.attempted, w.stored = w.revision, w.revision > 0 || s.opts.Clustered
	return w
}

// change wakes the saver, and returns the new revision. REQUIRES: w.mu.
func (w *watch) change() uint64 {
	select {
	case w.wake <- struct{}{}:
	default:
	}
	w.revision++
	return w.revision
}

// runSaver saves changes of the in-memory state to the records until ctx ends.
func (w *watch) runSaver(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-retry:
		}
		changes, revision := w.unsaved()
		err := w.records.WriteAll(ctx, changes...)
		if err != nil && retry == nil && ctx.Err() == nil {
			w.opts.Log.Warn("alarms cannot be stored: they are sent from memory until they can", "error", err)
		}
		retry = nil
		if err != nil {
			retry = time.After(saveTimeout)
		}
		w.mu.Lock()
		close(w.attempt)
		w.attempted, w.attempt = revision, make(chan struct{})
		w.mu.Unlock()
	}
}

// unsaved returns the record changes that are not saved yet. New notices come before their alarms, so a crash in between loses no notice.
func (w *watch) unsaved() (changes []records.Change, revision uint64) {
	oldNotices, oldAlarms := map[string]uint64{}, map[string]uint64{}
	for row := range outbox.Ascend(w.records, "") {
		oldNotices[row.Key] = row.Value.Revision
	}
	for row := range alarms.Ascend(w.records, "") {
		oldAlarms[row.Key] = row.Value.Revision
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stored { // the data folder keeps its format
		return nil, w.revision
	}
	for _, q := range w.queues {
		for k, n := range q.notices {
			if n.refresh {
				continue
			}
			if oldNotices[k] != n.Revision {
				changes = append(changes, outbox.Put(k, *n))
			}
			delete(oldNotices, k)
		}
	}
	for _, a := range w.alarms {
		if oldAlarms[a.ID] != a.Revision {
			changes = append(changes, alarms.Put(a.ID, *a))
		}
		delete(oldAlarms, a.ID)
	}
	for k := range oldNotices {
		changes = append(changes, outbox.Delete(k))
	}
	for id := range oldAlarms {
		changes = append(changes, alarms.Delete(id))
	}
	return changes, w.revision
}

// awaitSave returns when all changes so far are stored, or that has failed or takes too long.
func (w *watch) awaitSave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	for want := w.revision; w.stored && w.attempted < want && ctx.Err() == nil; {
		attempt := w.attempt
		w.mu.Unlock()
		select {
		case <-attempt:
		case <-ctx.Done():
		}
		w.mu.Lock()
	}
}
