package batch

import "github.com/metaqio/metaq/message"

// MarkerBytes is the size of a batch that is a marker.
const MarkerBytes = HeadBytes + 17

// abortMarker has the version 0 and the type 0 in its key, and the version and the coordinator's epoch in its value.
var abortMarker = Record{Key: make([]byte, 4), Value: make([]byte, 6)}

// FinishWithMarker is Finish for consumers that only records move, such as librdkafka and KafkaJS. A gap behind the last record ends with
// the marker of an aborted transaction, which clients pass without showing it. A batch without records is left out.
func (e *Encoder) FinishWithMarker(next message.QueueOffset) []byte {
	dst := e.bytes[:e.start]
	if e.head.NumRecords > 0 {
		dst = e.Finish(e.last + 1)
		if next == e.last+1 {
			return dst
		}
	}
	marker := NewEncoder(dst, next-1)
	marker.head.Attributes = transactionalFlag | controlFlag
	marker.Add(next-1, e.head.MaxTimestamp, &abortMarker)
	return marker.Finish(next)
}
