// Package key is the index that finds messages by key: by the unique key that every message has, and by the space-separated keys in the
// KEYS property.
//
// An index entry is a hash of topic and key, with the record's position in the log. Entries since the last checkpoint are in memory, in log
// order. A checkpoint sorts them by hash and writes them to a run, which is an immutable file. Adjacent small runs are merged, and a run is
// deleted with the part of the log that it covers. The entries of a run take no memory.
//
// Two keys may have the same hash, and a position may lie before the start of the log, so the caller must read the records and compare the
// keys.
//
// The main types are [View] and [Search]. [Hash.Of] computes the hash of a key. On the leader, the sender of a batch supplies the hashes
// (shard.Batch.Keys); other replicas compute them from the record.
//
// The runs are separate files instead of keys in the shard's key-value store (Pebble), because Pebble's compactions would rewrite randomly
// ordered hashes many times. A lookup takes two small reads for each run, so Bloom filters are not worth their memory.
package key
