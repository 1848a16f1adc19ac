// Package deadletters administers dead letters: messages that a consumer group has failed to process and no longer retries. The package
// counts, lists, exports, dismisses and resends dead letters. Package browse reads the messages, and broker/delivery/letters stores their
// states.
//
// A bulk [Resend] is a record in the control shard, which stores the cluster's metadata. That shard's leader runs the resend in steps. Each
// shard stores its progress together with the resent copies, so a new leader continues where the previous leader stopped.
package deadletters
