// Package cluster connects the replicas of shards: it forms the cluster, carries raft's messages, admits new nodes, moves shards and answers operators.
//
//	New → Form (learn id and founders) → Copy → open the shard with Node.Send → Attach → Run → Close
//
// That is the control shard, whose members are the nodes of the cluster. Its log holds the layout of all others, which are each a [Replica].
//
// Every connection begins with a mutual challenge on the cluster's secret, and then names its purpose. Other packages add purposes of their own with
// [Node.Handle] and [Node.Dial]. A node is a data folder at an address: an empty folder gets a new id, and an id never moves, so no vote is cast twice.
package cluster
