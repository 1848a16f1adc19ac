// Package letters keeps the state of each dead letter: new, resent or dismissed. A dead letter is a message that a consumer group has
// failed to process and no longer retries. The states are stored in the log of the shard that has the dead letters, so one log entry both
// stores the resent copy of a message and changes its state.
//
// The states are run-length encoded: a record contains runs of consecutive offsets with the same state. Size and cost therefore depend on
// how often the state changes along a queue, and not on the number of letters. Lists and counts skip whole runs, so letters that were dealt
// with long ago do not slow them down.
//
// A job that resends many dead letters (a bulk resend) is stored in the control shard, which has the cluster's metadata. The control
// shard's leader asks one shard after another to resend its next letters, which is called a step. A step is one log entry with the resent
// copies, the letters' new state and the resend's progress in that shard. A step continues from the stored progress, so any leader may
// repeat any step.
package letters
