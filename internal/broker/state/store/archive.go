package store

import (
	"errors"
	"math"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// linkArchive tells the queues of a topic what the archive has of them. REQUIRES: the state lock.
func (s *Store) linkArchive(series *archive.Series) {
	if t := s.Queues.Topic([]byte(series.Topic)); t != nil && !series.Deleted {
		for _, q := range t.Queues {
			r := series.Queue(q.ID())
			q.SetArchived(r.From, r.End)
		}
	}
}

// ReadStored is [queue.Stored.Read], or ReadAhead if ahead is set, for a queue that may begin in the archive. permit may be nil.
func (s *Store) ReadStored(permit *diskbudget.Permit, stored queue.Stored, from message.QueueOffset, dst []queue.Entry, ahead bool) (n int, err error) {
	for q := stored.Queue(); ; {
		if indexed := q.Indexed(); from < indexed && q.Archived() {
			if n, err = s.Archived.Entries(permit, q.Topic().Name, q.ID(), from, dst); n > 0 || err != nil {
				return n, err
			}
			from = indexed // an operator has given up the messages between
		}
		if ahead {
			n, err = stored.ReadAhead(from, dst)
		} else {
			n, err = stored.Read(from, dst)
		}
		if n > 0 || err != nil || from >= q.Indexed() || !q.Archived() { // else retention has just trimmed the index
			return n, err
		}
	}
}

// readDropped appends the record of an entry whose segment is deleted.
func (s *Store) readDropped(permit *diskbudget.Permit, dst []byte, e queue.Entry) ([]byte, error) {
	out, err := s.Shard.ReadKept(dst, e.Position)
	if !errors.Is(err, commitlog.ErrDropped) {
		if permit != nil {
			permit.Charge(int64(len(out) - len(dst)))
		}
		return out, err
	}
	record, err := s.Archived.Record(permit, e.Position)
	return append(dst, record[:min(int(e.Size), len(record))]...), err
}

// wholeRecord is the size of an entry that stands for a record of any size.
const wholeRecord = math.MaxInt32

// ArchivedSince returns a lower bound, in ms, of the store time of an archived message that the index no longer has. It reads only the
// catalog.
func (s *Store) ArchivedSince(q *queue.Queue, offset message.QueueOffset) (ms int64, ok bool) {
	series := s.Archive.Of(q.Topic().Name)
	if series == nil || offset >= q.Indexed() {
		return 0, false
	}
	_, o, err := s.Archive.Search(series, series.Live, func(o *entry.Object) bool { return archive.EndOf(o, q.ID()) > offset })
	if err != nil || o == nil {
		return 0, false
	}
	return o.Oldest, true
}

// Around narrows a window to the objects of the archive that have a time, so that a search reads few of them. Messages before the result are
// older, and those behind it younger.
func (w *Window) Around(ms int64) (from, until message.QueueOffset) {
	view, id := w.s.Archive, w.Queue.ID()
	series := view.Of(w.Queue.Topic().Name)
	from, until = w.Low, w.High
	if series == nil {
		return from, until
	}
	if n, _, err := view.Search(series, series.Live, func(o *entry.Object) bool { return o.Newest >= ms }); err == nil && n > series.Live {
		if o, err := view.Object(series, n-1); err == nil {
			from = min(max(from, archive.EndOf(o, id)), until)
		}
	}
	if _, o, err := view.Search(series, series.Live, func(o *entry.Object) bool { return o.Oldest > ms }); err == nil && o != nil {
		until = max(min(until, archive.EndOf(o, id)), from)
	}
	return from, until
}

// EndAt returns a lower bound of the queue's end offset at the time when the log ended at a position. It reads only the archive's catalog,
// not its objects.
func (w *Window) EndAt(at message.Position) message.QueueOffset {
	end, _ := w.Since(at) // a read error gives a lower offset
	view, series := w.s.Archive, w.s.Archive.Of(w.Queue.Topic().Name)
	if series == nil || end > w.Logged() {
		return end
	}
	if n, _, err := view.Search(series, series.Live, func(o *entry.Object) bool { return o.Last >= at }); err == nil && n > series.Live {
		if o, err := view.Object(series, n-1); err == nil {
			return min(max(w.Low, archive.EndOf(o, w.Queue.ID())), end)
		}
	}
	return w.Low
}
