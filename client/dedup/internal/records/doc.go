// Package records builds the names under which a deduplication store records a message. The Java libraries use the same names
// and values, and released versions of both have stored them.
//
// In SQL, a record is a row: work is its name, holder is "done", and until is its expiry in Unix milliseconds. A name is stored as
// "sha256:" and its hash if it has more than 255 bytes, is not text or, on MySQL, ends in a space. In Redis, a record is a key with the
// value "done". Any other holder or value is a lease.
//
// A message ID of 32 or more hexadecimal digits, as clients generate it, has the one record NAME/ID, unless Java's scopeIdsByTopic applies.
// Every other key has three:
//
//   - The plain record NAME/KEY says that the key was processed in some topic. dedupsql.Store.Once and earlier versions know only this one.
//   - The marker NAME@/KEY says that the writer of the plain record scopes keys by topic. It does not expire before the plain record.
//   - The scoped record NAME@TOPIC/KEY says that the key was processed in this topic, which for a retry is the original one. The namespace
//     is left out, and Java sorts the words of KEYS.
//
// A consumer claims the plain record first, and writes the marker if that record is new. A plain record without a marker counts for all
// topics until it expires. In all other cases the scoped record decides, so old and new versions can run side by side.
//
// Main type: [Names]. Goroutines: none. Files: none.
package records
