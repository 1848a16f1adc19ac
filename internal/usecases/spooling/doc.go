// Package spooling is a node's side of available topics: it keeps sends on the node's disk while their shard has no leader in reach, delivers them
// when one is back, and reports what has become of them.
//
// One log cannot have a quorum for each topic, so the choice is made where a send enters. The classic proxy and the gateway hand over a
// send that no leader can have received. This package runs the leader's checks against the node's replica of the control shard, and syncs
// the messages to a file (docs/formats/spool.md). Sends that arrive together share one write. While there is a leader, none of this is on
// the path of a send.
//
// The node delivers each file in order. The leader writes the messages in one entry with the record of the file, and
// answers with the number of the next message. Any leader may therefore get any delivery again. The report consists of the same records.
//
// A salvage reads the files of a stopped node, and makes the same deliveries through the HTTP API.
package spooling
