// Package moveback copies topics, groups, and the unconsumed and delayed messages from MetaQ to an Apache RocketMQ, and translates each
// group's progress. It changes nothing in MetaQ.
//
// [Mover.Plan] reads both sides, and [Plan.Copy] writes to RocketMQ. There is no file of progress: each copy names its original in the
// property [PropertyOrigin], and a later run reads the copies to learn where it has to continue.
//
// MetaQ goes on delivering delayed messages and retries during the copy. Three rules keep that from losing a message:
//
//   - The groups' progress is read first. A message that fails later is still unconsumed by that progress.
//   - The queues are copied again after the delayed messages. A message that became due before it was listed is in its queue by then.
//   - A group's offset on RocketMQ passes only copies of messages that the group has consumed. It stops at any other message in the queue.
package moveback
