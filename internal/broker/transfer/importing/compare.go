package importing

import (
	"bytes"
	"context"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Difference is a message of the source that the shard does not have as it is.
type Difference struct {
	Place
	What string `json:"what"`
}

// Compare looks for the source's records: for copied ones at their offsets, and for adopted ones by their identity.
func (s *Service) Compare(ctx context.Context, raw []byte) (found []Difference, err error) {
	addDifference := func(rec *message.Record, what string) {
		if what != "" {
			found = append(found, Difference{Place{string(rec.Topic), rec.QueueID, int64(rec.QueueOffset)}, what})
		}
	}
	var adopted []*message.Record
	sealed := s.sealed()
	for rec, err := range parse(raw) {
		if err != nil {
			return nil, err
		}
		if row, _ := cursors.Get(s.Records, cursorKey(string(rec.Topic), rec.QueueID)); isParked(rec) || sealed && rec.QueueOffset >= row.Value.Cut {
			adopted = append(adopted, new(*rec))
			continue
		}
		s.Store.Shard.RLock()
		q, err := s.queue(rec.Topic, rec.QueueID)
		s.Store.Shard.RUnlock()
		what := "its queue is missing"
		if err == nil {
			if what, err = s.differenceAt(q, rec); err != nil {
				return nil, err
			}
		}
		addDifference(rec, what)
	}
	copies, err := s.findCopies(adopted)
	for i, c := range copies {
		if !c.any() {
			addDifference(adopted[i], "it was not taken over")
		}
	}
	if err == nil {
		err = context.Cause(ctx)
	}
	return found, err
}

// differenceAt says how the message at a record's offset differs from it, or "".
func (s *Service) differenceAt(q *queue.Queue, want *message.Record) (string, error) {
	if want.QueueOffset < q.Min() {
		return "retention has deleted its copy", nil
	}
	entries, err := s.Store.RawEntries(q, want.QueueOffset, make([]queue.Entry, 1))
	switch {
	case err != nil:
		return "", err
	case len(entries) > 0 && entries[0].Offset == want.QueueOffset:
	case q.Topic().Compactable() && (len(entries) > 0 || s.isBeforeEnd(q, want.QueueOffset)): // a newer message of its key has replaced it
		return "", nil
	default:
		return "it is missing", nil
	}
	got, err := s.Store.Record(entries[0])
	switch {
	case err != nil:
		return "", err
	case !bytes.Equal(got.Body, want.Body):
		return "its body differs", nil
	case !bytes.Equal(got.Properties, want.Properties):
		return "its properties differ", nil
	case got.StoreTime != want.StoreTime || got.BornTime != want.BornTime:
		return "its times differ", nil
	case got.Flag != want.Flag || got.ReconsumeTimes != want.ReconsumeTimes || got.BornHost != want.BornHost || (got.SysFlag^want.SysFlag)&^message.FlagStoreHostV6 != 0:
		return "its flags, attempts or sender differ", nil
	}
	return "", nil
}

func (s *Service) isBeforeEnd(q *queue.Queue, at message.QueueOffset) bool {
	s.Store.Shard.RLock()
	defer s.Store.Shard.RUnlock()
	return at < q.End()
}
