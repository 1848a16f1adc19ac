package queue

import (
	"encoding/binary"

	"github.com/metaqio/metaq/message"
)

// Keys of the view in the store (big-endian; part of the on-disk format):
//
//	'q' 'n'                                       → next topic id u64 │ log start u64
//	'q' 't' name                                  → topic id u64 │ number of queues u32 │ kind u8, if it is not 0; after a RetainTopic
//	                                                always, and then flags u8 │ floor u64 │ position of that entry u64
//	'q' 'm' topic id u64 │ queue u32              → next offset u64 │ smallest offset u64; of compacted queues
//	                                                also: compacted up to u64 │ messages left before that u64; and if
//	                                                tombstones wait: offset u64 │ position u64 │ time u64
//	'q' 'i' topic id u64 │ queue u32 │ chunk u64  → entries of that chunk (packed.go)
//	'q' 'b' topic id u64 │ queue u32 │ last offset u64 │ level u8
//	                                              → born time i64 │ store time i64: the bound of that block (times.go)
//
// Queues of other kinds have an entry for each offset instead of chunks (sparse.go).
const (
	prefix    = 'q'
	kindNext  = 'n'
	kindTopic = 't'
	kindMeta  = 'm'
	kindIndex = 'i'
	kindBound = 'b'
)

func topicKey(name string) []byte { return append([]byte{prefix, kindTopic}, name...) }

func metaKey(dst []byte, topic uint64, queue int32) []byte {
	dst = append(dst, prefix, kindMeta)
	dst = binary.BigEndian.AppendUint64(dst, topic)
	return binary.BigEndian.AppendUint32(dst, uint32(queue))
}

func indexKey(dst []byte, topic uint64, queue int32, chunk int64) []byte {
	dst = append(dst, prefix, kindIndex)
	dst = binary.BigEndian.AppendUint64(dst, topic)
	dst = binary.BigEndian.AppendUint32(dst, uint32(queue))
	return binary.BigEndian.AppendUint64(dst, uint64(chunk))
}

const boundKeyBytes = 23

func boundKey(dst []byte, q *Queue, last message.QueueOffset, level int) []byte {
	dst = append(dst, prefix, kindBound)
	dst = binary.BigEndian.AppendUint64(dst, q.topic.id)
	dst = binary.BigEndian.AppendUint32(dst, uint32(q.id))
	return append(binary.BigEndian.AppendUint64(dst, uint64(last)), byte(level))
}

// topicRange covers all keys of kind that belong to a topic.
func topicRange(kind byte, topic uint64) (from, to []byte) {
	from = binary.BigEndian.AppendUint64([]byte{prefix, kind}, topic)
	return from, binary.BigEndian.AppendUint64([]byte{prefix, kind}, topic+1)
}
