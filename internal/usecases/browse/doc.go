// Package browse reads stored messages without consuming them. It lists those of a topic, finds them by ID, key or a text in the body,
// follows a topic as messages arrive, and tells how far each group has got with a message. Package broker/observe/search has the index.
//
// Messages are listed in the order of the log, so a cursor is one position for each shard, however many queues there are.
// With the setting restrict-bodies, a caller without the right gets no bodies, and the bodies that others get are audited.
//
// A [Scan] is a checked query as the shards' leaders get it. Package deadletters builds its lists and changes on scans too.
package browse
