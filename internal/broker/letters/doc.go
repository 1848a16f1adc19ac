// Package letters keeps the state of dead letters: new, resent or dismissed. The states are records in the log of the shard that has the letters, so a
// state changes in the same entry that stores the letter's copy.
//
// A record holds runs of offsets with the same state. Size and cost therefore depend on how often the state changes along a queue, and not on the number
// of letters.
package letters
