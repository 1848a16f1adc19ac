// Package branch is the view of XA branches: those that are prepared, those that an operator has decided, and the outcomes of the last ones.
// A prepared branch has its messages in memory, so its commit needs no part of the log that retention may have deleted.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package branch
