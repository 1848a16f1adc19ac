// Package letters keeps the state of each dead letter: new, resent or dismissed. The states are records in the log of the shard that has
// the letters, so a state changes in the same entry that stores the resent copy of the letter.
//
// The states are run-length encoded: a record contains runs of consecutive offsets with the same state. Size and cost therefore depend on
// how often the state changes along a queue, and not on the number of letters. Lists and counts skip whole runs, so old letters cost
// nothing.
//
// A bulk resend is a record in the control shard, which stores the cluster's metadata. That shard's leader asks one shard after another to
// take a step. A step is one log entry with the resent copies, the letters' new state and the resend's progress in that shard. A step
// continues from the stored progress, so any leader may repeat any step.
package letters
