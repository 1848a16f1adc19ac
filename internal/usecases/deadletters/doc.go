// Package deadletters has the use cases of dead letters: messages that a consumer group has failed to process and no longer retries. The
// use cases count, list, export, dismiss and resend dead letters. Package browse reads the messages, and broker/delivery/letters stores
// their states.
//
// A bulk [Resend] is a record in the control shard, whose leader runs the resend in steps. Each shard stores its progress together with
// the resent copies, so a new leader continues where the previous leader stopped.
package deadletters
