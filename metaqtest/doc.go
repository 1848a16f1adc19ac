// Package metaqtest runs a MetaQ server inside a test: the real one, on an in-memory disk and a free loopback port.
//
//	func TestOrders(t *testing.T) {
//		srv := metaqtest.Start(t)
//		// Any client of the classic protocol: its name server is srv.Addr().
//	}
//
// A server starts in milliseconds, writes no file, and is gone when the test ends, with all its goroutines. Any number of them can run at a
// time, so tests may be parallel. [New] starts one outside of a test.
//
// # Time
//
// [Server.Advance] moves the clock by which the server does things later: delayed messages, retries, checks of transactions, invisible times and
// leases of queue locks. Nobody has to wait for a retry in ten seconds. The clock runs by itself too, unless [StoppedClock] is given.
//
// # Looking inside
//
// [Server.Messages] is what a topic holds, [Server.WaitLag] waits until a group has consumed. [Server.CreateTopic] and [Server.Send] prepare
// what a test needs.
//
// # Trouble
//
// [Server.Inject] has requests refused with a code, or carried out and their answers lost or late. [Server.DropConnections] and
// [Server.RefuseConnections] are a bad network. [Server.Restart] stops the server in order and starts it again with the same data and address,
// [Server.Kill] does so as after kill -9, [Server.CutPower] as after a power cut.
//
// # Fail-over
//
// [StartCluster] starts three nodes. [Cluster.Leader] finds the one that leads; [Node.Kill], [Node.Vanish], [Node.Stop] and [Node.Partition] take it
// away, [Node.Restart] and [Node.Heal] bring it back.
//
// Goroutines: those of a server, one for its port, and one or two for each connection, until the test ends. Files: none.
package metaqtest
