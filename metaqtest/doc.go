// Package metaqtest runs a real MetaQ server inside a test, on an in-memory disk and a free loopback port.
//
//	func TestOrders(t *testing.T) {
//		srv := metaqtest.Start(t)
//		// Use srv.Addr() as the name server address of any client of RocketMQ's classic (Remoting) protocol.
//	}
//
// A server starts in milliseconds, writes no files, and stops with all its goroutines when the test ends. Any number of servers can run at
// once, so tests may be parallel. [New] starts a server outside a test.
//
// # Controlling time
//
// [Server.Advance] moves the clock that drives delayed messages, retries, transaction checks, invisibility timeouts and queue lock leases.
// A test therefore need not wait ten seconds for a retry. The clock also runs in real time, unless [StoppedClock] is given.
//
// # Preparing and inspecting data
//
// [Server.CreateTopic] and [Server.Send] prepare test data. [Server.Messages] returns the messages of a topic, and [Server.WaitLag] waits
// until a group has consumed them.
//
// # Injecting faults
//
// [Server.Inject] makes the server refuse requests with a response code, or execute them and drop or delay the responses.
// [Server.DropConnections] and [Server.RefuseConnections] simulate network failures. Three methods restart the server with the same data
// and address: [Server.Restart] after a graceful stop, [Server.Kill] as after kill -9, and [Server.CutPower] as after a power cut.
//
// # Failover
//
// [StartCluster] starts three nodes, and [Cluster.Leader] returns the leader of a shard. [Node.Kill], [Node.Vanish], [Node.Stop] and
// [Node.Partition] make a node unavailable. [Node.Restart] and [Node.Heal] bring it back.
//
// Goroutines: the server's own, one for its port, and one or two for each connection, until the test ends. Files: none.
package metaqtest
