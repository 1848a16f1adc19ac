// Package eventloop polls many connections from one thread, with reads and writes that never block and that bypass the Go scheduler. It
// works on raw file descriptors and bytes, not frames. The caller, package remoting, decides what to do with the ready connections.
//
// # Main types
//
//   - [Poll] is a level-triggered epoll set, with an eventfd through which any goroutine can end a blocking wait. Callers poll without
//     blocking first ([Poll.Ready]), and block only if nothing was ready ([Poll.Block]): a blocking system call makes the thread release
//     its Go scheduler processor (P), and a busy server rarely needs to block.
//   - [Socket] is one connected stream socket in a Poll. Its reads and writes are raw system calls on a non-blocking descriptor. Each takes
//     about 0.2 µs less than through the runtime, and the thread keeps its P.
//   - [Detach] takes the descriptor out of a net.Conn, so that accepting stays ordinary code. [Poll.Conn] turns a socket back into a
//     net.Conn, for a connection that uses another protocol.
//
// The package has no buffers and no goroutines. Poll exists only on Linux; elsewhere a goroutine drives each connection. Only [Poll.Wake]
// may be called concurrently.
//
// While a single connection sends request after request, [Poll.Wait] polls for up to 0.1 ms before it sleeps, because waking the thread is
// a large part of such a round trip. Wait yields the CPU between polls, since a client on the same machine may need it.
//
// # Files
//
//   - poll_linux.go: the epoll set.
//   - spin_linux.go: [Poll.Wait], which polls for a moment before it blocks.
//   - park_linux.go: waiting in the runtime's poller, see [Poll.ShareThread].
//   - offer_linux.go: [Offerer], a write to a net.Conn that never waits.
//   - direct_linux.go: [Direct], a net.Conn whose system calls bypass the scheduler.
//   - peek_linux.go: [Peek], which waits for the first byte of a connection and leaves it unread.
//   - peerclosed_linux.go: [PeerClosed], which reports whether the peer has closed a connection.
//   - socket_linux.go: reading, writing, closing, and conversion from and to net.Conn.
package eventloop
