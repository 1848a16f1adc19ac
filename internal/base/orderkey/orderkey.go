package orderkey

import "github.com/metaqio/metaq/message"

// Queue returns the index of a key's queue in a list of queues, which must not be empty. Callers sort that list by broker name, then by queue ID.
//
// The index is the absolute value of Java's String.hashCode, modulo the number of queues. The smallest int32 has no absolute value and maps to 0.
func Queue(key []byte, queues int) int {
	hash := message.TagHash(key)
	return int(max(hash, -hash, 0)) % queues
}
