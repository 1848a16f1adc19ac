package key

import (
	"bytes"
	"iter"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/metaqio/metaq/internal/storage/shard"
)

// Hash stands for a topic and a key. It is part of the on-disk format; files keep
// its upper 48 bits.
type Hash uint64

// Topic is what the hashes of all keys of a topic have in common.
func Topic(name []byte) Hash { return Hash(bits.RotateLeft64(xxhash.Sum64(name), 32)) }

// Of is the hash of a key in a topic.
func (topic Hash) Of(key []byte) Hash { return topic ^ Hash(xxhash.Sum64(key)) }

// Bare is the hash of a key alone (xxhash64), given that of the key in the topic.
func (topic Hash) Bare(of uint64) uint64 { return uint64(topic) ^ of }

// maxWords bounds how many words of KEYS are found by: one message could else fill the index.
const maxWords = 64

// Words are the words of a KEYS property, as they are separated by blanks, without
// those beyond the 64th.
func Words(keys []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for range maxWords {
			keys = bytes.TrimLeft(keys, " ")
			if len(keys) == 0 {
				return
			}
			end := bytes.IndexByte(keys, ' ')
			if end < 0 {
				end = len(keys)
			}
			if !yield(keys[:end]) {
				return
			}
			keys = keys[end:]
		}
	}
}

// Topic implements shard.KeyIndex.
func (v *View) Topic(name []byte) uint64 { return uint64(Topic(name)) }

// Hashes implements shard.KeyIndex.
func (v *View) Hashes(dst []uint64, topic uint64, l *shard.Labels) []uint64 {
	if len(l.UniqueKey) > 0 {
		dst = append(dst, uint64(Hash(topic).Of(l.UniqueKey)))
	}
	if len(l.Keys) == 0 { // as most are; the loop alone takes as long as a hash
		return dst
	}
	for word := range Words(l.Keys) {
		if !bytes.Equal(word, l.UniqueKey) {
			dst = append(dst, uint64(Hash(topic).Of(word)))
		}
	}
	return dst
}
