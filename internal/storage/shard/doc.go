// Package shard is one replicated log with the views that are folded from it. It knows what a view can do ([View]), but none of the views.
//
//	Submit(batch) → admit → lay out one frame → write → raft → sync → commit → fold → Done(batch)
//
// The tail has one holder at a time. Whoever submits while it is free takes everything that waits, stores it as one entry and answers everybody: group
// commit without a timer or a hand-over. While the disk is slow, a goroutine of the shard holds it instead.
//
// Features decide what is stored through one seam, [Admitter]. Committed entries are folded in log order under the state lock, which readers of views
// hold shared ([Shard.RLock]). Checkpoints are written in the background; a start loads the last one and folds the rest.
package shard
