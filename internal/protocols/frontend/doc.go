// Package frontend is the connection layer that the client protocols share. The package handles the limits on connections that have not
// signed in (authenticated), timeouts, memory limits and shutdown.
//
// A [Protocol] describes one of the protocols that the server offers. The server gives each protocol a [Listener], which receives
// connections from package remoting. By then TLS is set up, and any PROXY protocol header of a load balancer has supplied the client's
// address. A [Conn] applies these rules:
//
//   - If the setting tls-mode is "enforcing", unencrypted connections are refused.
//   - If authentication is required, a connection must sign in within 20 s, and may send only 64 KiB at a time until then. Each protocol
//     has at most 1,024 such anonymous connections; beyond that, the oldest is closed.
//   - Failed sign-ins are counted per address, over all ports. After too many, each sign-in from that address is delayed.
//   - A request reserves memory from the node's budget before it is read. Reads and writes have deadlines.
//   - If a connection is closed for a timeout or for breaking one of these rules (a violation), the cause is logged.
//   - A panic ends only the connection on which it happened.
//   - Shutdown cancels blocking waits, such as long polls, at once, and gives other requests 2 s to finish.
//
// A protocol of length-prefixed frames needs only [Listener.Serve], [Conn.ReadFrame] and [Conn.WriteFrame]; internal/testing/toy is a
// complete example. Frames without a length are read from a [Stream].
// gRPC and HTTP use the accept loops of their libraries, and call [Listener.Open] for each connection. RocketMQ's classic
// protocol runs on the event loops of package remoting, and shares only the sign-in timeout, the count of failed sign-ins and the memory
// budget.
//
// internal/testing/connections tests each rule with each protocol.
package frontend
