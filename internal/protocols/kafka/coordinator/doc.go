// Package coordinator is the server's side of Kafka's classic group protocol. Members join, one of them assigns the partitions, and the
// coordinator hands out the assignments and watches the heartbeats.
//
//	Empty ──join──▶ PreparingRebalance ──all have joined──▶ CompletingRebalance ──the leader's sync──▶ Stable
//	                        ▲                                        │                                   │
//	                        └──────────── a member joins, changes, leaves or expires ────────────────────┘
//
// The coordinator runs at the leader of the control shard (the shard with the cluster's metadata), for one Raft term. The coordinator
// stores each complete assignment, so the members of a stable group keep their partitions through a change of leader. The coordinator
// stores no offsets: it only decides whose commits are valid.
package coordinator
