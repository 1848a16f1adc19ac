package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchedBatches has the record batches of each partition of a fetch response. kmsg would copy all of them once more.
type fetchedBatches map[*kmsg.FetchResponseTopicPartition][][]byte

func totalBytes(batches [][]byte) (n int) {
	for _, b := range batches {
		n += len(b)
	}
	return n
}

// minSeparateBytes is the size from which a batch is written from its own memory.
const minSeparateBytes = 2 << 10

// appendResponse appends a response to head, and returns the parts to write, of which every second one is a batch. The response has
// no tagged fields. It lists no aborted transactions, because it has none of their records. REQUIRES: the version is at least 4.
func (f fetchedBatches) appendResponse(head []byte, r *kmsg.FetchResponse) (parts [][]byte) {
	w := responseWriter{head, r.IsFlexible()}
	w.out = appendInt32(w.out, r.ThrottleMillis)
	if r.Version >= 7 {
		w.out = appendInt32(appendInt16(w.out, r.ErrorCode), r.SessionID)
	}
	w.length(len(r.Topics))
	for _, t := range r.Topics {
		w.topic(r.Version, &t)
		w.length(len(t.Partitions))
		for i := range t.Partitions {
			p := &t.Partitions[i]
			w.partition(r.Version, p)
			w.length(totalBytes(f[p])) // librdkafka refuses null
			for _, b := range f[p] {
				if len(b) < minSeparateBytes {
					w.out = append(w.out, b...)
				} else {
					parts, w.out = append(parts, w.out, b), w.out[len(w.out):]
				}
			}
			w.noTags()
		}
		w.noTags()
	}
	w.noTags()
	return append(parts, w.out)
}

type responseWriter struct {
	out      []byte
	flexible bool
}

// length writes the length of an array or of bytes; -1 is null.
func (w *responseWriter) length(n int) {
	if w.flexible {
		w.out = binary.AppendUvarint(w.out, uint64(n+1))
	} else {
		w.out = appendInt32(w.out, int32(n))
	}
}

func (w *responseWriter) noTags() {
	if w.flexible {
		w.out = append(w.out, 0)
	}
}

func (w *responseWriter) topic(version int16, t *kmsg.FetchResponseTopic) {
	switch {
	case version >= firstVersionWithIDs:
		w.out = append(w.out, t.TopicID[:]...)
	case w.flexible:
		w.length(len(t.Topic))
		w.out = append(w.out, t.Topic...)
	default:
		w.out = append(appendInt16(w.out, int16(len(t.Topic))), t.Topic...)
	}
}

// partition writes the fields before the records.
func (w *responseWriter) partition(version int16, p *kmsg.FetchResponseTopicPartition) {
	w.out = appendInt16(appendInt32(w.out, p.Partition), p.ErrorCode)
	w.out = appendInt64(appendInt64(w.out, p.HighWatermark), p.LastStableOffset)
	if version >= 5 {
		w.out = appendInt64(w.out, p.LogStartOffset)
	}
	w.length(-1) // the aborted transactions
	if version >= 11 {
		w.out = appendInt32(w.out, p.PreferredReadReplica)
	}
}

func appendInt16(dst []byte, v int16) []byte { return binary.BigEndian.AppendUint16(dst, uint16(v)) }
func appendInt32(dst []byte, v int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }
func appendInt64(dst []byte, v int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(v)) }
