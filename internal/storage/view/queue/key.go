package queue

import "encoding/binary"

// Keys of the view in the store (big-endian; part of the on-disk format):
//
//	'q' 'n'                                       → next topic id u64 │ log start u64
//	'q' 't' name                                  → topic id u64 │ number of queues u32 │ kind u8, if it is not 0; after a RetainTopic
//	                                                always, and then flags u8 │ floor u64 │ position of that entry u64
//	'q' 'm' topic id u64 │ queue u32              → next offset u64 │ smallest offset u64; of compacted queues
//	                                                also: compacted up to u64 │ messages left before that u64; and if
//	                                                tombstones wait: offset u64 │ position u64 │ time u64
//	'q' 'i' topic id u64 │ queue u32 │ chunk u64  → entries of that chunk (packed.go)
//
// Queues of other kinds have an entry for each offset instead of chunks (sparse.go).
const (
	prefix    = 'q'
	kindNext  = 'n'
	kindTopic = 't'
	kindMeta  = 'm'
	kindIndex = 'i'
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

// topicRange covers all keys of kind that belong to a topic.
func topicRange(kind byte, topic uint64) (from, to []byte) {
	from = binary.BigEndian.AppendUint64([]byte{prefix, kind}, topic)
	return from, binary.BigEndian.AppendUint64([]byte{prefix, kind}, topic+1)
}
