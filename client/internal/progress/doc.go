// Package progress reads and writes the committed offsets of a member of a consumer group. The offsets are stored on the servers. A
// broadcast consumer, which reads all queues itself, keeps its offsets in a local JSON file that is replaced atomically.
package progress
