// Package pulling serves consumers that read a queue from an offset of their choice, and decides which offset commits are accepted.
//
// The offset from which a member of a consumer group reads a queue is called the member's position. An offset reset, a seek or a change of
// subscriptions makes positions out of date. For each queue, the log stores the committed offset, whether a reset is pending, and the
// fence: the list of members whose positions are known to be valid since the last such event. A member that is not in the fence and is
// ahead of the committed offset is redirected to that offset, so it may repeat messages but skips none. rules.go implements this, without
// relying on the leader's memory. The fence is written only on such an event or for a new member, never for an ordinary pull or commit.
//
// A pull request may carry an offset commit. That offset is visible at once, and is written to the log within about 5 ms. A pull that has
// waited, for messages or for the disk, has its permissions and its queue lock checked again before it gets anything.
//
// A waiting pull is answered as soon as a message arrives. Waiting for more messages would only add latency, because one iteration of a
// network event loop already stores many messages of a busy topic together.
//
// # Hazards to a member's position
//
// The table lists what can make a member's position wrong, and names the files (without ".go") that guard against it. The first two columns
// give the order of the checks for a pull, and for a commit that comes without a pull. A pull that has waited repeats checks 1, 4, 5 and
// 10. State in memory does not survive a restart or a change of leader, and the state of a connection ends with the connection.
//
// B marks the checks for broadcast members, each of which reads all queues. A broadcast member's pull skips the checks from 7 on that have
// no B. A broadcast member's commit skips the checks from 4 on that have no B. The B checks of commits, and check 7 B of pulls, apply only
// if the server stores the broadcast members' offsets. A subgroup consists of the members of a group that have the same subscriptions. A
// pop is a receive with a lease, for which the server moves the group's offset.
//
//	pull  commit  hazard (file)                                        state that guards against it                      stored in
//	1     2       a newer connection has replaced that of a            the member that heartbeats tied to a connection   memory
//	              broadcast or subgroup member (position, commit)
//	2     -       a newer leader may have more messages (pull)         none: Raft confirms leadership before the answer  -
//	3     1       the topic was deleted and made again (remade)        the topic's ID at the client's earlier pulls      connection
//	4     4       another client has the lock (position, commit)       the lock's owner; its lease                       log; memory
//	5     6       the position predates a reset, a seek or a change    the pending reset, and the fence: the list of     log
//	              of subscriptions (rules)                             members whose positions are valid
//	5 B   5 B     a broadcast member has missed a reset (broadcast)    a pending reset under the name GROUP@CLIENT       log
//	6     3       a power cut lost the newest messages, and their      the queues' end offsets at the restart; the       file "ends";
//	              offsets are used again (lossguard)                   offset given to each client since then            memory
//	6     3       the same loss on a replicated shard (takeover)       the log position of the loss, for 10 minutes      log
//	6     -       a first commit is not replicated yet, so the group   those commits; a query for the offset reads       memory
//	              seems to have no offset (firstcommits)               them too
//	7     5       pops have moved the offset past the member (commit)  the group's pop mode and its leases               log
//	7 B   4 B     a request from before a reset arrives late over      the connection that has followed the reset        memory
//	              an old connection (broadcast)
//	8     7       a member that has lost the queue would move the      each member's position, and which member          memory
//	              offset back (cursors)                                began to pull last
//	9     8       a seek would cancel a reset that is being stored     the resets that are being stored                  memory
//	              (commit)
//	10    -       members with different subscriptions (subgroups)     how far each subgroup has consumed, and which     memory
//	              would both get a message (share)                     has priority in the queue
//	-     -       a broadcast member loses its file of offsets         its progress under GROUP@CLIENT, if the group     log
//	              (broadcast)                                          has broadcast.progress=server
//	-     -       a broadcast member's lag is unknown, because it      the offsets of its last pulls; they serve         connection
//	              commits nothing (memberprogress)                     only reports, and are not checked
//
// Commits of Kafka's protocol skip these checks, because a group coordinator decides whose commits are valid: see assigned.go.
package pulling
