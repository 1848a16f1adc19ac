// Package frontend is the connection layer that the client protocols share. It handles what happens before and around their requests.
//
// A [Protocol] is one row of the server's table of protocols. The server gives each row a [Listener], which receives the protocol's connections
// from package remoting. They arrive decrypted, and with the client's address from a PROXY header. A [Conn] then applies these rules:
//
//   - With tls-mode set to enforcing, plain text is refused.
//   - With authentication required, a connection must sign in within 20 s, and may send only 64 KiB at a time until then. A protocol has at most
//     1,024 such connections; beyond that, the oldest is closed.
//   - Wrong secrets count for their address, on all ports together. After too many, each sign-in from that address is delayed.
//   - A request takes its memory from the node's budget before it is read, and reads and writes have time limits.
//   - A panic ends only its connection.
//   - A stop ends the waits at once, and gives other requests 2 s.
//
// A protocol of length-prefixed frames needs only [Listener.Serve], [Conn.ReadFrame] and [Conn.WriteFrame]; internal/testing/toy is a complete
// example. gRPC and HTTP have their libraries' loops, and call [Listener.Open] for each connection. The classic protocol stays on the event loops of
// package remoting, and shares the sign-in time, the failed sign-ins and the memory budget.
//
// internal/testing/connections tests each rule with each protocol of the table.
package frontend
