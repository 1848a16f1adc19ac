package backups

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/state/records"
)

// Table has one record, under Key, from the first attempt at a backup on. Both are part of the on-disk format.
const (
	Table = records.Table[Status]("backups")
	Key   = "status"
)

// Status says how a cluster is backed up.
type Status struct {
	Series string    `json:"series,omitempty" doc:"Random. Backups of one cluster have the same, also after a restore or a recovery."`
	Begun  time.Time `json:"begun,omitzero" doc:"The first attempt at a backup."`
	Newest *Backup   `json:"newest,omitempty"`
}

// Backup is a complete backup.
type Backup struct {
	ID    string    `json:"id" maxLength:"64"`
	Time  time.Time `json:"time" doc:"The backup has all that was acknowledged before."`
	Place string    `json:"place" maxLength:"2048"`
	Bytes int64     `json:"bytes" minimum:"0" doc:"What a restore may read."`
}

// Read returns the status, and the age of the newest backup or, without one, of the first attempt. ok is false if there never was an attempt.
func Read(s *records.Store) (status Status, age time.Duration, ok bool) {
	row, ok := Table.Get(s, Key)
	if !ok {
		return status, 0, false
	}
	since := row.Value.Begun
	if row.Value.Newest != nil {
		since = row.Value.Newest.Time
	}
	return row.Value, max(s.Now().Sub(since), 0), true
}
