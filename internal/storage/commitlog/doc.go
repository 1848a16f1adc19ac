// Package commitlog is a shard's append-only log: segment files of frames on the disk, with the newest part also in a ring buffer in
// memory. docs/formats/log.md describes the layout.
//
// A frame is one Raft entry with a CRC. Its position, a byte offset in the log, follows from the sizes of the earlier frames, so positions
// are equal on all replicas.
//
// After [Open] and [Log.Recover], one goroutine at a time may append: the log writer. The writer allocates a frame with [Log.Reserve],
// fills it, and completes it with [Log.Seal]; on a follower, [Log.AppendFrame] adds a complete frame. [Log.Write] then writes the frames to
// the file. Any goroutine may sync and read. The log's positions are ordered Start ≤ Synced ≤ Written ≤ Tail: bytes below Synced survive a
// power cut, and bytes below Written survive a crash of the process.
//
// While the disk temporarily refuses data, writes fail with [ErrFull], and nothing is lost. Any other failed write or sync is fatal for the
// log ([ErrFailed]). testdata/*.txt show recovery by example; `go test -run Stories -rewrite` regenerates them.
//
// Each read outside the ring is verified, by remembered checksums of 1 KiB or else by the frame's CRC. Damage that a read or [Log.Check]
// finds is pending ([ErrRepairing]) until [Log.Repair] has put the frames back, or has learnt that no replica has them ([ErrDamaged]).
package commitlog
