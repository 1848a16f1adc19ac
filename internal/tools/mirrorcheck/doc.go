// Package mirrorcheck compares two clusters that speak Kafka's protocol, around a move with MirrorMaker 2. Either side may be MetaQ or
// Apache Kafka. It copies nothing and changes nothing.
//
// [Comparison.Check] runs before the mirror starts. It knows what MirrorMaker would ask of the target, and has the target validate that, so
// the package has no table of MetaQ's limits.
//
// [Comparison.Verify] runs before the switch. A copy has another offset than its original, so records are matched by a hash of key, value,
// headers and timestamp:
//
//   - In an ordinary partition, the source's records must occur on the target in their order. The target may have more, because
//     MirrorMaker repeats records after a restart and each side deletes old records at its own time.
//   - In a compacted partition, each key must have the same last record. The sides compact at different times, so nothing else is equal.
//   - The records that a group would read next on the source must not be before its offset on the target.
package mirrorcheck
