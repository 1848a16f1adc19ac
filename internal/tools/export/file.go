package export

import (
	"time"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/export/table"
	"github.com/metaqio/metaq/message"
)

// file is a Parquet file that is being filled. It gets a draft with its first row.
type file struct {
	shard   *shard
	name    string
	planned bool // its plan exists, so it takes all that the cursors cover

	// Store times, in ms. A message at or after end waits for a later file; one outside of the other two is misdated.
	end, tooEarly, tooLate int64

	draft objectstore.Draft
	table *table.Writer

	rows, bytes, misdated int64
	lost                  []loss
}

func (s *shard) newFile(sequence int64, hour time.Time) *file {
	end := hour.Add(time.Hour)
	f := &file{shard: s, name: fileName(s.name, sequence, hour), end: end.UnixMilli(), tooEarly: hour.Add(-s.Grace).UnixMilli(), tooLate: end.UnixMilli()}
	if !s.Until.IsZero() {
		f.end = min(f.end, s.Until.UnixMilli())
	}
	return f
}

func (f *file) takes(stored int64) bool { return f.planned || stored < f.end }

func (f *file) full() bool { return !f.planned && f.rows > 0 && f.table.Size() >= f.shard.FileBytes }

func (f *file) add(r *message.Record, body []byte) (err error) {
	if f.rows == 0 {
		if f.draft, err = f.shard.location.Create(f.name); err != nil {
			return err
		}
		f.table = table.NewWriter(f, f.shard.name, f.shard.Compression)
	}
	f.rows++
	if r.StoreTime < f.tooEarly || r.StoreTime >= f.tooLate {
		f.misdated++
	}
	return f.table.Add(r, body)
}

// addLoss joins a loss to the one before, if they are adjacent.
func (f *file) addLoss(l loss) {
	for i := range f.lost {
		if before := &f.lost[i]; before.Queue == l.Queue && before.To == l.From && before.Cause == l.Cause {
			before.To, before.LastHour = l.To, l.LastHour
			return
		}
	}
	f.lost = append(f.lost, l)
}

// Write counts the bytes of the draft.
func (f *file) Write(b []byte) (int, error) {
	f.bytes += int64(len(b))
	return f.draft.Write(b)
}

func (f *file) discard() {
	if f.draft != nil {
		f.draft.Discard()
	}
}
