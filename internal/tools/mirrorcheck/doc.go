// Package mirrorcheck compares two clusters that speak Kafka's protocol, to check a migration with Kafka's MirrorMaker 2. Either side may
// be MetaQ or Apache Kafka. The package copies nothing and changes nothing.
//
// [Comparison.Check] runs before MirrorMaker starts. Check asks the target cluster to validate what MirrorMaker would request from it, so
// the package needs no table of MetaQ's limits.
//
// [Comparison.Verify] runs before clients switch to the target. A copied record has another offset than its original, so records are
// matched by a hash of key, value, headers and timestamp:
//
//   - In an ordinary partition, the source's records must occur on the target in their order. The target may have more, because
//     MirrorMaker repeats records after a restart and each side deletes old records at its own time.
//   - In a compacted partition, each key must have the same last record. The sides compact at different times, so nothing else is equal.
//   - A consumer group must skip nothing: the records that the group would read next on the source must be at or after the group's offset
//     on the target.
package mirrorcheck
