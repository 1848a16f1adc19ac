// Package deadletters has the use cases of dead letters, which are the messages that a consumer group has given up. It counts, lists and
// exports them, dismisses them, and sends them to their group again. Package browse reads them, and broker/delivery/letters keeps their
// states.
//
// A [Resend] of many letters is a record in the log of the control shard, whose leader runs it in steps. Each shard stores its own
// progress with the copies, so the next leader continues where the last one stopped.
package deadletters
