// Package remoting carries the classic protocol: frames, sessions, a server and a client. It knows what a command is,
// not what any command means.
//
// A [Server] accepts connections of any number of named listeners, tells their protocols apart by the first bytes, and
// has the classic ones driven. A driver reads bytes, makes commands of them, gives them to its [Worker], and writes the
// answers that the worker appends to [Session].Out. There are two kinds:
//
//   - an event loop (Linux): one thread for many connections. A pass reads the ready connections once each into one
//     buffer and serves the frames in place, calls Worker.Flush once, and then writes once to each connection that has
//     answers. It ends early when it has answered much; those that are left come before any other. An idle connection
//     keeps neither stack nor buffer.
//   - a goroutine for each connection: for other systems, and for Options.NoLoop.
//
// Both call the same code in the same order, and the same tests run over both. A connection goes to a loop as soon as it
// is accepted, and is recognised there: a silent one costs nothing but a [Session]. HTTP/1 and HTTP/2 leave the
// loop again as ordinary connections, with what was read of them read once more. TLS leaves it only for the handshake.
//
// Any goroutine can send to a session ([Session.Post], [Session.Notify], [Session.Request]), run something on its driver
// ([Session.Run]) or close it. That travels through the driver's mailbox, which wakes the driver once for many pieces.
//
// Every limit is a field of [Options]: frames, connections, idle time, the speed at which an unfinished frame must grow,
// bytes buffered for unfinished frames, bytes of answers that a peer does not take. A peer with too many of the latter
// is not read until it has taken half; then it is closed. Large answers wait until all peers together have taken enough
// ([Session.Room]), and who brings more than can be stored waits too ([Session.Pause]). Lines in the log that peers can cause are throttled.
//
// An answer on a loop without TLS may leave parts to ranges of files ([Session.PutWithFiles]), which the kernel sends from the page cache.
//
// [Client] is one connection: calls that wait, calls that call back, one-way requests, and the server's own requests.
// Calls made together leave in one write. A call that finds nobody reading reads its answer itself. It does not reconnect.
//
// After the handshake, a loop passes the records of a TLS connection through crypto/tls in memory. Encrypted sends therefore share log
// entries and system calls as plain sends do.
//
// The loops of a cluster's node wait in Go's poller, and so share their threads with the goroutines of replication. The loops of a single
// server keep a thread each.
//
// Goroutines: one for each listener, one for each loop (locked to a thread, unless Options.ShareThreads), one for each connection outside
// of the loops with one more while something is written or posted. Of a client: one that reads, one more while something is written.
package remoting
