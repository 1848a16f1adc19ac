// Package commitlog is the log of a shard: segments of frames on the disk, and their newest part in a ring in memory. docs/formats/log.md has the layout.
//
// A frame is one raft entry with a CRC. Its position follows from the sizes of those before it, so positions are equal on all replicas.
//
// After [Open] and [Log.Recover], one caller at a time holds the tail: [Log.Reserve] and [Log.Seal] (a follower: [Log.AppendFrame]), then [Log.Write]. Any
// goroutine may sync and read. Start ≤ Synced ≤ Written ≤ Tail: what is below Synced survives a power cut, below Written the end of the process.
//
// A disk that takes no writes for a while is [ErrFull], and nothing is lost. Any other failed write or sync ends the log ([ErrFailed]). Damage
// ([*CorruptError]) is never repaired silently. testdata/*.txt show recovery by example; `go test -run Stories -rewrite` writes them anew.
package commitlog
