// Package broker has the use cases of a broker: send, pull, commit, and so on. It
// builds the views of a shard, connects them and answers the doors. It knows no
// protocol: doors decode, call one use case, encode.
//
// The main type is [Broker]. Hot use cases are methods of [Pass], which belongs to
// one driver of connections (an event loop, or a goroutine): between Begin and End
// views may be read, and everything that changes state is put into one batch, which
// End gives to the shard.
//
//	Begin → Send, Pull, Commit … → End → the batch is done → answers
//
// Hot use cases never block. What needs the disk, an entry of its own or much time
// answers [ErrCold]; the door then calls the cold twin on a goroutine of the pool
// ([Broker.Go]; [Broker.GoRead] for what waits for the budget of reads). What waits for a client does so on one of its own ([Broker.GoReply]).
//
// What is not in the log lives here too, in memory: clients (heartbeats), leases of
// queue locks (their owners are in the log), waiting pulls.
//
// Goroutines: Run (deadlines of waiting pulls, delayed messages, checks of
// transactions, popped messages whose time is over, progress of broadcast members, retention, compaction, use of the disk), the pool's, one for each reply on its way. Members of a group that changes often are told by a timer (changes.go).
//
// Files: broker.go (assembly), clock.go (time that does not jump), age.go (how old messages are, for who gives them up), unread.go (records that cannot be read now),
// names.go (limits of topics and groups), subscriptions.go (of their pairs), config.go, errors.go, system.go (topics that are
// always there), pass.go, send.go, park.go (delayed messages), pull.go, match.go
// (pulls that filter), read.go, clients.go, changes.go (members are told), locks.go, owners.go (locks in the log), format.go, offsets.go, commit.go, cursors.go (who reads a queue), place.go (resets reach pulls),
// subgroups.go, share.go, popshare.go and conflicts.go (members that differ), before.go (offsets that are given again after a power cut), topics.go, groups.go, sendback.go, reply.go, timer.go, query.go,
// sendbatch.go, room.go (sizes that copies need), dedup.go and dedupage.go (messages that are stored once), broadcast.go (progress and retries of members),
// txn.go, decide.go and txncheck.go (transactions), txnsender.go (who is asked), txnadmin.go,
// pop.go, poporder.go, popper.go (what is on its way), popwait.go, ack.go, popback.go (whose time is over), popleft.go (of groups that pull again), assign.go,
// retention.go, compaction.go (the newest message of each key), unconsumed.go (what retention takes from groups), diskwatch.go, pool.go, info.go and gauges.go (what operators and metrics ask for),
// meters.go (rates), admin.go, adminask.go (clients are asked), adminoffset.go and adminspan.go (what administrators ask for and change).
package broker
