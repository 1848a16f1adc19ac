package batch

import "github.com/metaqio/metaq/message"

// attributeAppendTime says that the largest timestamp of a batch is the server's time, and counts for all of its records.
const attributeAppendTime = 1 << 3

// AddAppended is Add for a record whose timestamp is the time at which the server stored it. A batch has only one such time, so a record
// with another time begins the next batch.
func (e *Encoder) AddAppended(offset message.QueueOffset, time int64, r *Record) {
	if e.head.NumRecords > 0 && time != e.head.FirstTimestamp {
		finished := e.finished + e.Len()
		*e = *NewEncoder(e.Finish(offset), offset)
		e.finished = finished
	}
	e.head.Attributes |= attributeAppendTime
	e.Add(offset, time, r)
}
