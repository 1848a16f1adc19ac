// Package coordinator is the server's side of Kafka's two group protocols. A group changes its protocol only while it is empty.
//
// In the classic protocol, members join, one of them assigns the partitions, and the coordinator hands out the assignments and watches the
// heartbeats.
//
//	Empty ──join──▶ PreparingRebalance ──all have joined──▶ CompletingRebalance ──the leader's sync──▶ Stable
//	                        ▲                                        │                                   │
//	                        └──────────── a member joins, changes, leaves or expires ────────────────────┘
//
// In the consumer protocol (KIP-848), members send only heartbeats. Each change of members or topics raises the group's epoch, and an
// assignor computes a target for each member. A member first gives up the partitions that are not in its target. It then gets the group's
// epoch, and each further partition once the former owner has given that partition up.
//
//	Empty ──heartbeat──▶ Assigning ──next heartbeat──▶ Reconciling ──each member has its target──▶ Stable
//
// The coordinator runs at the leader of the control shard (the shard with the cluster's metadata), for one Raft term. The coordinator
// stores each assignment and epoch before a member learns of it, so the members of a stable group keep their partitions through a change of
// leader. The coordinator stores no offsets: it only decides whose commits are valid.
package coordinator
