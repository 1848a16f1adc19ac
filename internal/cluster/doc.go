// Package cluster connects the replicas of a shard: it forms the cluster, carries raft's messages, admits new nodes and answers operators.
//
//	New → Form (learn id and founders) → Copy → open the shard with Node.Send → Attach → Run → Close
//
// Every connection begins with a mutual challenge on the cluster's secret, and then names its purpose. Other packages add purposes of their own with
// [Node.Handle] and [Node.Dial]. A node is a data folder at an address: an empty folder gets a new id, and an id never moves, so no vote is cast twice.
package cluster
