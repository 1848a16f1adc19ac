package shard

import (
	"encoding/binary"

	"github.com/metaqio/metaq/message"
)

// bornTimeAt is where a record has its born time: behind its position and its system flags.
const bornTimeAt = message.RecordPositionAt + 8 + 4

// Times are the two timestamps of a message, in ms.
type Times struct {
	Born   int64 // set by the producer
	Stored int64 // set by the leader
}

// TimesOf reads the timestamps of a record in the classic encoding. The first commitlog.MaxHead bytes are enough.
func TimesOf(record []byte) Times {
	be := binary.BigEndian
	return Times{int64(be.Uint64(record[bornTimeAt:])), int64(be.Uint64(record[message.StoreTimeAt(record):]))}
}

// Times returns the timestamps of the record.
func (r *Record) Times() Times { return Times{r.BornTime, r.StoreTime} }

// Max returns the later value of each timestamp.
func (t Times) Max(u Times) Times { return Times{max(t.Born, u.Born), max(t.Stored, u.Stored)} }

// Min returns the earlier value of each timestamp.
func (t Times) Min(u Times) Times { return Times{min(t.Born, u.Born), min(t.Stored, u.Stored)} }
