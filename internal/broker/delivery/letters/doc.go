// Package letters keeps the state of dead letters: new, resent or dismissed. The states are records in the log of the shard that has the letters, so a
// state changes in the same entry that stores the letter's copy.
//
// A record holds runs of offsets with the same state. Size and cost therefore depend on how often the state changes along a queue, and not on the number
// of letters.
//
// Lists and counts skip whole runs, so old letters cost nothing.
//
// A resend is a record of the control shard, whose leader asks the shards in turn for a step. A step is one entry with the copies, their
// new state and the position of the resend in that shard. A step continues from that position, so any leader may repeat any step.
package letters
