// Package progress reads and writes the committed offsets of a member of a consumer group. They are on the servers, or, for a broadcast
// consumer, in a local JSON file that is replaced atomically.
package progress
