// Package cluster runs one node of a cluster. It forms the cluster, admits and removes nodes, moves replicas and leaders to the nodes that
// the layout assigns them to, and carries out the commands of operators. The layout is the stored plan of which nodes keep and lead each
// shard. A [Node] is used in this order:
//
//	New → Form (find the cluster) → Copy (get a snapshot, if needed) → open the control shard with Node.Send → Attach → Run → Close
//
// The control shard is a Raft log that every node replicates, so its Raft members are the nodes of the cluster. It contains what all nodes
// must know, such as the layout. Each other shard on the node is a [Replica]. The nodes continually adjust their replicas to match the
// control shard, so a new leader can always finish a change that the previous leader began.
//
// A node is identified by its data folder and address. An empty folder gets a new node ID, and an ID keeps its address, so no node votes
// twice. Other packages open streams between nodes with [Node.Handle] and [Node.Dial].
//
// The subpackages do not depend on [Node]:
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
// The layout names the nodes and the preferred leader of each shard. A newly listed node copies the shard. The shard's leader then adds
// that node as a Raft learner, and makes it a voter in place of an old one when it has caught up.
//
// Each node reports its zone and region. From these, the layout determines the active region, the nodes of standby regions (which keep
// copies for a disaster), and the nodes that have no vote in the control shard. A switchover makes a standby region the active one. It only
// stores a new layout; each shard's leader then changes its voters to match, by Raft's joint consensus.
//
// # Health
//
// Each node streams a status report to all others, so all know the leaders and ports of the shards. The report lists the nodes that the
// sender hears from and, for each shard that the sender leads, the followers that lag. Readiness and `metaq cluster status` are derived
// from the reports. A leader transfers leadership to a voter that can reach more nodes, because Raft keeps a leader that reaches a
// majority, and a replica that this leader cannot reach would get no entries.
//
// # Recovery and takeover
//
// When a shard has permanently lost most of its replicas, the recovery stores two things in the layout: the replica from which the shard
// continues, and a new fork number. Streams between replicas carry the fork number, so replicas from before the recovery cannot exchange
// entries with those after it.
//
// When the control shard has lost its majority, the surviving nodes form a new cluster (a takeover). Each survivor takes a new cluster ID,
// closes its replicas and publishes where their logs end. From these ends, all survivors choose the same logs: see package takeover. A lost
// node that returns later still knows the other nodes' addresses, so it joins the new cluster instead of founding a second one.
//
// # An idle cluster
//
// An idle shard is quiescent: its leader sends no Raft heartbeats. Instead, each pair of nodes exchanges one heartbeat every 100 ms. That
// heartbeat has the term and the last entry of each quiescent shard, and keeps the election timers from expiring. When a follower's node
// has not confirmed a shard for 250 ms, the leader returns to Raft's heartbeats.
//
// One timer drives the Raft ticks of all shards of a node. Other work waits for events, or runs at multiples of its period on the wall
// clock, so that all shards wake together.
package cluster
