// Package browse reads stored messages without consuming them. It lists a topic's messages, finds messages by ID, key or body text, tails
// a topic, and reports whether each group has consumed a message. Package broker/observe/search has the key index.
//
// Messages are listed in log order, so a pagination cursor has one log position for each shard, regardless of the number of queues. Once
// there are users, only authorized callers get message bodies, and their reads are audited.
//
// A [Scan] is a validated query in the form that is sent to the shards' leaders. Package deadletters also uses scans.
package browse
