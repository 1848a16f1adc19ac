// Package coordinator is the group coordinator for Kafka's consumer groups. It implements both of Kafka's rebalance protocols, "classic"
// and "consumer". A group changes its protocol only while it is empty.
//
// In the classic protocol, members join, one of them assigns the partitions, and the coordinator hands out the assignments and watches the
// heartbeats.
//
//	Empty ──join──▶ PreparingRebalance ──all have joined──▶ CompletingRebalance ──the leader's sync──▶ Stable
//	                        ▲                                        │                                   │
//	                        └──────────── a member joins, changes, leaves or expires ────────────────────┘
//
// In the consumer protocol (KIP-848), members send only heartbeats. Each change of members or topics raises the group's epoch, and an
// assignor computes a target assignment for each member. A member first revokes the partitions that are not in its target. The member then
// advances to the group's epoch, and gets each new partition once the former owner has revoked that partition.
//
//	Empty ──heartbeat──▶ Assigning ──next heartbeat──▶ Reconciling ──each member has its target──▶ Stable
//
// The coordinator runs at the leader of the control shard (the shard with the cluster's metadata), for one Raft term. The coordinator
// stores each assignment and epoch before a member learns of it, so the members of a stable group keep their partitions through a change of
// leader. The coordinator stores no offsets: it only decides whose commits are valid.
package coordinator
