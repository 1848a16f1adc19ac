package orderkey

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
)

// Partitioner names a function from keys to queues. The zero value is [HashCode]. Part of the on-disk format.
type Partitioner string

// The partitioners, each with the client whose default it is.
const (
	HashCode Partitioner = "hashcode" // RocketMQ's Java client; see [Queue]
	Murmur2  Partitioner = "murmur2"  // Kafka's Java client
	CRC32    Partitioner = "crc32"    // librdkafka
	FNV1a    Partitioner = "fnv1a"    // sarama
)

// IsKafkas reports whether the partitioner is that of a client of Kafka, and so chooses among partitions.
func (p Partitioner) IsKafkas() bool { return p == Murmur2 || p == CRC32 || p == FNV1a }

// Index returns the index of a key among count places, of which there is at least one.
func (p Partitioner) Index(key []byte, count int) int {
	switch p {
	case Murmur2:
		return int(murmur2(Decode(key))&0x7fffffff) % count
	case CRC32:
		return int(crc32.ChecksumIEEE(Decode(key)) % uint32(count))
	case FNV1a:
		h := fnv.New32a()
		_, _ = h.Write(Decode(key)) // it never fails
		rest := int(int32(h.Sum32())) % count
		return max(rest, -rest)
	default:
		return Queue(key, count)
	}
}

// murmur2 is MurmurHash2 with Kafka's seed.
func murmur2(data []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		word := binary.LittleEndian.Uint32(data) * multiplier
		h = h*multiplier ^ (word^word>>24)*multiplier
	}
	if len(data) > 0 {
		var last [4]byte
		copy(last[:], data)
		h = (h ^ binary.LittleEndian.Uint32(last[:])) * multiplier
	}
	h = (h ^ h>>13) * multiplier
	return h ^ h>>15
}
