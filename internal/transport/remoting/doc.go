// Package remoting is the transport of RocketMQ's classic protocol: framing, a server and a client. The package does not interpret the
// requests and responses, which the protocol calls commands. A [Session] is the server's state of one connection.
//
// A [Server] accepts connections on any number of named listeners, detects their protocols by the first bytes, and assigns the classic
// connections to drivers. A driver is the loop that serves a connection: it reads bytes, decodes commands, gives them to its [Worker], and
// writes the answers that the worker appends to [Session].Out. One such iteration is called a pass. There are two kinds of driver:
//
//   - An event loop (Linux) serves many connections from one thread. A pass reads each ready connection once into a shared buffer, serves
//     the frames in place, calls Worker.Flush once, and then writes once to each connection that has answers. A pass that has produced much
//     output ends early, and the remaining connections come first in the next pass. An idle connection has neither a stack nor a buffer.
//   - A goroutine serves one connection, on other systems and with Options.NoLoop.
//
// Both kinds of driver call the same code in the same order, and the same tests run over both. A connection goes to a loop as soon as it is
// accepted, and its protocol is detected there, so a silent connection costs only a [Session]. HTTP/1 and HTTP/2 connections leave the loop
// as ordinary connections that replay the bytes already read. A TLS connection leaves the loop only for the handshake.
//
// Any goroutine can send to a session ([Session.Post], [Session.Notify], [Session.Request]), run a function on its driver ([Session.Run])
// or close it. These requests go through the driver's mailbox, a queue that wakes the driver once for many items.
//
// Every limit is a field of [Options]: frame size, connections, idle time, the minimum rate of an unfinished frame, bytes buffered for
// unfinished frames, and bytes of unread answers. If too many answers wait for a peer to read them, the server stops reading that peer's
// requests until the peer has read half of the answers, and closes the connection if the peer stalls. A large answer is also delayed while
// the unread answers of all peers together exceed a limit ([Session.ReserveOutput]). [Session.Pause] stops reading from a peer that sends
// faster than the disk can store. Log messages that peers can trigger are rate-limited.
//
// On a loop without TLS, parts of an answer may be ranges of files ([Session.PutWithFiles]), which the kernel sends from the page cache.
//
// [Client] is one connection, with blocking calls, calls with a callback, one-way requests, and requests from the server. Concurrent calls
// share one write. If no goroutine is reading the connection, the calling goroutine reads its answer itself. A Client does not reconnect.
//
// After the handshake, a loop passes the records of a TLS connection through crypto/tls in memory. Sends over TLS are therefore batched
// into log entries and system calls in the same way as unencrypted sends.
//
// The loops of a cluster's node wait in the Go runtime's network poller, and so share their threads with the goroutines of replication. The
// loops of a single server keep a thread each.
//
// A server has one goroutine for each listener, one for each loop (locked to a thread, unless Options.ShareThreads is set), and one for
// each connection outside the loops, plus one while something is written or posted. A client has one goroutine that reads, plus one while
// it writes.
package remoting
