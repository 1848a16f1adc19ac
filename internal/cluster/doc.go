// Package cluster runs one node of a cluster. It forms the cluster, admits and removes nodes, moves replicas and leaders to the nodes that
// the layout assigns them to, and carries out the commands of operators. The layout is the stored plan of which nodes keep and lead each
// shard. A [Node] is used in this order:
//
//	New → Form (find the cluster) → Copy (get a snapshot, if needed) → open the control shard with Node.Send → Attach → Run → Close
//
// The control shard is on every node, so its Raft members are the nodes of the cluster, and its log contains what all nodes must know, such
// as the layout of the other shards. Each other shard on the node is a [Replica]. All other state is continually adjusted to match the
// control shard, so a new leader can always finish what the last one began.
//
// A node is a data folder at an address. An empty folder gets a new id, and an id never moves to another address, so no vote is cast twice.
// Other packages open streams between nodes with [Node.Handle] and [Node.Dial].
//
// The packages below this one do not depend on [Node]:
//
//   - handshake and wire: authentication, streams and requests between nodes
//   - replication and snapshot: the transport of Raft's messages, and of copies of shards
//   - noderecord: what a node stores about itself and its cluster
//   - discovery: the addresses behind a DNS name
//   - placement and diskspace: which nodes keep and lead each shard, and whether their disks have enough space
//   - takeover: which logs the survivors of a disaster keep
//   - health and operator: the status of a cluster, and the client that administers one
//
// # Placement
//
// The layout names the nodes and the preferred leader of each shard. A listed node copies the shard. The shard's leader then makes that
// node a learner, and swaps the voters when the learner has caught up.
//
// Each node reports its zone and region. The layout derives roles from them: the active region, the nodes of standby regions (which keep
// copies for a disaster), and the nodes that have no vote in the control shard. A switchover, which makes a standby region the active one,
// only stores another layout, which each shard's leader follows by joint consensus.
//
// # Health
//
// Each node streams its state to all others, so all know the leaders and ports of the shards. The state lists the nodes that the sender
// receives states from and, for each shard that the sender leads, the followers that lag. Readiness and `metaq cluster status` are derived
// from these states. A leader transfers leadership to a voter that has more working links, because Raft alone would leave a replica behind
// a broken link without new entries.
//
// # Recovery and takeover
//
// When a shard has lost its majority for good, its recovery stores two things in the layout: the replica from which the shard continues,
// and a fork number, which identifies the new history. Streams between replicas carry the fork number, so the old history never meets the
// new one.
//
// When the control shard has lost its majority, the surviving nodes take over. Each takes a new cluster ID, closes its replicas and
// publishes where their logs end. All survivors compute the same plan from those ends: see package takeover. A node that the survivors have
// left behind still knows its old cluster and the other nodes' addresses. When that node returns, it therefore joins the new cluster, and
// cannot found a second one.
//
// # An idle cluster
//
// An idle shard is quiescent: its leader sends no Raft heartbeats. Instead, each pair of nodes exchanges one heartbeat every 100 ms. That
// heartbeat has the term and the last entry of each quiescent shard, and keeps the election timers from expiring. When a follower's
// heartbeats have not mentioned a shard for 250 ms, the leader returns to Raft's heartbeats.
//
// One clock ticks all shards of a node. Other work waits for events, or runs at multiples of its period on the wall clock, so that all
// shards wake together.
package cluster
