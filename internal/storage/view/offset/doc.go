// Package offset is the view of how far consumer groups have consumed.
//
// It folds CommitOffsets, which never take an offset back, and ResetOffsets,
// which set it to any value and name who asked for it. A reset may bind: until
// the group has followed it, commits are void. Each queue may have a fence, which
// says whose positions are valid; the view keeps the newest and does not read it.
//
// A commit that nobody waits for may be stored a little later. It is announced, so
// that who asks for the offset meanwhile gets it; folding knows nothing of that.
//
// An offset is the next message to be consumed. Read under the shard's state lock
// (shared), changed under it (exclusive).
//
// Files: view.go (fold and queries), store.go (load and checkpoint), fence.go.
package offset
