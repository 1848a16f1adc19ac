package torture

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/archiving"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

func storedTwice(outcomes ...outcome) act {
	return func(s *script) { s.consume(s.store(s.send(outcomes...), at(0), at(1))) }
}

func deduplicates(s *script) { s.topic.attributes = map[string]string{"dedup": "unique-key"} }

func lostWrite(s *script) { s.sendTo(at(0)) }

var storageAnomalies = []anomaly{
	{
		name: "write that a power cut has taken", rule: "stored", play: lostWrite, why: announcedLoss, cause: loses(shardA, 3, 9),
		misses: misses{"another shard": loses(shardB, 3, 9), "later": loses(shardA, 4, 9), "not announced": strikes(CutsPower|LosesData, 3, 9)},
	},
	{name: "write that is not salvaged", rule: "stored", play: both(lostWrite, forks(shardA, 0, 9)), cause: func(s *script) { s.consume(s.store(s.first(), at(7))) }},
	{name: "lost XA commit", rule: "stored", play: both(func(s *script) { s.send(succeeded).synced = true }, loses(shardA, 0, 9))},
	{
		name: "expired write", rule: "stored", play: func(s *script) { s.sendTo(at(1)) }, why: retention, cause: expires(at(2)),
		misses: misses{"one offset short": expires(at(1)), "another queue": expires(place{shardA, 1, 2}), "archived": both((*script).archive, expires(at(2)))},
	},
	{
		name: "expired write without a place", rule: "stored", play: both(lostWrite, func(s *script) { s.send(succeeded) }), why: retention, cause: expires(at(2)),
		misses: misses{"one offset short": expires(at(1))},
	},
	{name: "deletion without retention", rule: "stored", play: func(s *script) { s.topic.starts = []place{at(1)} }, cause: retains},
	{
		name: "lost spool", rule: "stored", play: func(s *script) { s.send(succeeded).events[0].spooled = true },
		why: lostSpool, cause: both(strikes(0, 0, 60), strikes(LosesDisk, 50, 51)), misses: misses{"after the partition": both(strikes(0, 0, 20), strikes(LosesDisk, 50, 51))},
	},
	{name: "write that was seen and is gone", rule: "stored", play: func(s *script) { s.store(s.send(unknown), at(0)).copies = nil }},
	{name: "write that was delivered and is gone", rule: "stored", play: func(s *script) { s.consume(s.send(unknown)) }},
	{name: "aborted read", rule: "never visible", play: func(s *script) { s.consume(s.send(refused)) }, misses: misses{"a loss": loses(shardA, 0, 9)}},
	{
		name: "recalled read", rule: "never visible", play: func(s *script) {
			s.record(recalled, s.stored(), succeeded)
			s.consume(s.first())
		},
		why: announcedLoss, cause: loses(shardA, 6, 7), misses: misses{"before the recall": loses(shardA, 4, 5), "another shard": loses(shardB, 6, 7)},
	},
	{
		name: "duplicate write", rule: "stored once", play: storedTwice(succeeded), why: repeatedSend, cause: func(s *script) { s.record(sent, s.first(), unknown) },
		misses: misses{"a refused send": func(s *script) { s.record(sent, s.first(), refused) }, "a crash": strikes(Kills, 0, 9)},
	},
	{
		name: "duplicate by the client's retry", rule: "stored once", play: both(storedTwice(succeeded), func(s *script) { s.first().repeated = true }),
		why: repeatedSend, cause: strikes(Kills, 2, 3), misses: misses{"earlier": strikes(Kills, 0, 1), "a fault of the bucket": strikes(SparesNodes, 2, 3)},
	},
	{
		name: "duplicate despite deduplication", rule: "stored once", play: both(deduplicates, storedTwice(succeeded, succeeded)),
		why: announcedLoss, cause: forks(shardA, 2, 3), misses: misses{"later": forks(shardA, 6, 7), "both are retained": operates(Expires, 3, 4)},
	},
	{
		name: "duplicate after its key has expired", rule: "stored once", play: func(s *script) {
			both(both(deduplicates, expires(at(1))), storedTwice(succeeded, succeeded))(s)
			s.first().copies = []place{at(1)}
		},
		why: retention, cause: operates(Expires, 3, 4), misses: misses{"after both sends": operates(Expires, 6, 7)},
	},
	{
		name: "late attempt after its key has expired", rule: "stored once", play: func(s *script) {
			both(both(deduplicates, expires(at(1))), storedTwice(succeeded))(s)
			s.first().copies, s.first().repeated = []place{at(1)}, true
		},
		why: retention, cause: both(strikes(Kills, 2, 20), operates(Expires, 18, 19)),
		misses: misses{
			"no retention": strikes(Kills, 2, 20), "retention after the recovery": both(strikes(Kills, 2, 8), operates(Expires, 18, 19)),
			"a fault after the send": both(strikes(Kills, 5, 20), operates(Expires, 18, 19)),
		},
	},
	{
		name: "duplicate at a fork", rule: "stored once", play: storedTwice(succeeded), why: salvagedCopy,
		cause: happens(event{kind: loss, traits: LosesData | Forks, note: uncommitted}, 2, 3), misses: misses{"behind the fork": forks(shardA, 2, 3)},
	},
	{name: "two messages at an offset", rule: "offsets", play: func(s *script) { s.consume(s.store(s.send(succeeded), at(0)), s.store(s.send(succeeded), at(0))) }},
	{
		name: "offset that was given again", rule: "offsets", play: func(s *script) { s.sendTo(at(0)); s.sendTo(at(0)); expires(at(1))(s) },
		why: announcedLoss, cause: loses(shardA, 2, 3), misses: misses{"another shard": loses(shardB, 2, 3), "later": loses(shardA, 6, 7)},
	},
	{
		name: "torn batch", rule: "all or nothing", play: func(s *script) {
			whole, missing := s.store(s.send(unknown), at(0)), s.send(unknown)
			missing.batch = []*message{whole, missing}
			s.consume(whole)
		},
		misses: misses{"a refused removal": refusesRemoval, "a removal": removes(shardB, 0, 9)},
	},
	{
		name: "message of a deleted topic", rule: "incarnation", play: func(s *script) {
			s.send(unknown).topic, s.topic.born = &topic{name: s.topic.name}, second(60)
			s.inspect = func(c *checker) { c.checkStranger(s.first()) }
		},
		why: lateRequest, cause: strikes(0, 0, 61), misses: misses{
			"the node has thawed before": strikes(0, 0, 30),
			"the send has succeeded at once": func(s *script) {
				strikes(0, 0, 61)(s)
				m := s.first()
				m.repeated, m.events[0].outcome, m.events[0].end = true, succeeded, m.events[0].start
			},
		},
	},
}

func consumedAndGone(s *script) { s.consume(s.sendTo(at(0))) }

var removalAnomalies = []anomaly{
	{
		name: "lost write without a place", rule: "stored", play: func(s *script) { s.consume(s.send(succeeded)) }, why: removedShard, cause: removes(shardB, 0, 9),
		misses: misses{
			"refused, hours later": refusesRemoval, "the audit lacks it": removes(shardB, 4, 9), "earlier": removes(shardB, 0, 1),
			"archived": both((*script).archive, removes(shardB, 0, 9)),
		},
	},
	{
		name: "lost write of a broadcast topic under retention", rule: "stored", kind: groupKind{broadcast: true},
		play: both(retains, func(s *script) { s.send(succeeded) }), misses: misses{"refused, hours later": refusesRemoval},
	},
	{
		name: "write on a removed shard", rule: "stored", play: consumedAndGone, why: removedShard, cause: removes(shardA, 20, 30, 0),
		misses: misses{
			"the audit lacks it": removes(shardA, 20, 30), "another shard": removes(shardB, 0, 30),
			"called off": both(func(s *script) { s.consume(s.stored()) }, removes(shardA, 20, 30, 0, 1)),
		},
	},
	{
		name: "offset of a shard with a reused name", rule: "offsets", play: both(both(consumedAndGone, consumedAndGone), expires(at(1))),
		why: removedShard, cause: removes(shardA, 6, 7, 0), misses: misses{"after both": removes(shardA, 20, 30, 0), "another shard": removes(shardB, 6, 7)},
	},
	{name: "removal that has not waited", rule: "delivered", play: both(lostWrite, removes(shardA, 60, 70, 0)), misses: misses{"a member is away": rebalances(65)}},
	{
		name: "removal without a broadcast member", rule: "delivered", kind: groupKind{broadcast: true}, play: both(lostWrite, removes(shardA, 60, 70, 0)),
		why: removedShard, cause: rebalances(65), misses: misses{"earlier": rebalances(10), "another member": happens(event{kind: membership, group: &group{name: "billing"}}, 65, 65)},
	},
}

var copying = &event{start: second(20), end: second(21)}

// restores checks a backup with the messages of some numbers.
func restores(whole bool, numbers ...int) act {
	return func(s *script) {
		logs := restoredLogs{map[int][]place{}, map[string]bool{shardA: whole}, nil}
		for _, number := range numbers {
			logs.places[number] = s.messages[number].places()
		}
		s.inspect = func(c *checker) { c.checkBackup(copying, logs) }
	}
}

func keepsForEver(s *script) { s.topic.attributes = map[string]string{"retention.time": "forever"} }

// restoresCatalog restores no log, and a catalog of the archive that begins at a place.
func restoresCatalog(first place) act {
	return func(s *script) {
		s.inspect = func(c *checker) {
			c.checkBackup(copying, restoredLogs{archived: map[string][]place{s.topic.name: {first}}})
		}
	}
}

func deletesTopic(from, to int) act {
	return func(s *script) { happens(event{kind: operation, note: "deletes " + s.topic.path()}, from, to)(s) }
}

// exports checks an export without rows.
func exports(warning string) act {
	return func(s *script) {
		x := newExported(0)
		x.noteWarning(warning)
		s.inspect = func(c *checker) { c.checkExport(copying, &x) }
	}
}

func twoQueues(s *script) { s.sendTo(at(0)); s.sendTo(place{shardA, 1, 0}) }

const skipWarning = "shard broker-a begins with the oldest messages that it still has: retention has removed "

func understatedLag(s *script) {
	s.sendTo(at(0))
	s.inspect = func(c *checker) { c.checkCopiedUntil("node", second(0), second(5)) }
}

var toolAnomalies = []anomaly{
	{
		name: "backup without its first message", rule: "backup", play: both(twoQueues, restores(false, 1)), why: retention, cause: retains,
		misses: misses{"later": operates(Expires, 22, 23), "the log is whole": both(retains, restores(true, 1)), "an older one is there": both(retains, restores(false, 0))},
	},
	{
		name: "backup without a message that is kept for ever", rule: "backup", play: both(both(lostWrite, keepsForEver), both(retains, restoresCatalog(at(1)))),
		why: retention, cause: deletesTopic(10, 11), misses: misses{"later": deletesTopic(22, 23), "another queue is archived": restoresCatalog(place{shardA, 1, 0})},
	},
	{
		name: "backup with a salvaged message", rule: "backup", why: retention, cause: loses(shardA, 2, 4), misses: misses{"earlier": loses(shardA, 0, 1)},
		play: both(func(s *script) { s.sendTo(at(0)); s.clock += 5 * time.Second; s.sendTo(place{shardA, 1, 0}) }, both(retains, restores(false, 0))),
	},
	{
		name: "backup without a shard", rule: "backup", play: both(lostWrite, restores(false)), why: removedShard, cause: removes(shardA, 5, 9),
		misses: misses{"later": removes(shardA, 22, 23), "another shard": removes(shardB, 5, 9)},
	},
	{
		name: "backup after a loss", rule: "backup", play: both(lostWrite, restores(true)), why: announcedLoss, cause: loses(shardA, 2, 9),
		misses: misses{"later": loses(shardA, 4, 9)},
	},
	{
		name: "export with a gap", rule: "export", play: both(both(lostWrite, retains), exports("the export tries again")),
		why: retention, cause: exports("queue 0 of shard broker-a, offsets 0 to 3: retention"),
		misses: misses{"other offsets": exports("queue 0 of shard broker-a, offsets 1 to 3: retention"), "another queue": exports("queue 1 of shard broker-a, offsets 0 to 3: retention")},
	},
	{
		name: "export that begins late", rule: "export", play: both(both(twoQueues, retains), exports("")), why: retention, cause: exports(skipWarning + "2"),
		misses: misses{"one too few": exports(skipWarning + "1"), "archived": both((*script).archive, exports(skipWarning+"2"))},
	},
	{
		name: "missing object", rule: "archive", play: func(s *script) {
			happens(event{kind: operation, note: "deletes /topics/orders"}, 5, 6)(s)
			s.inspect = func(c *checker) {
				c.checkObjects(archival.VerifyStep{Objects: 1, Broken: []archiving.Broken{{Topic: "orders"}}})
			}
		},
		why: announcedLoss, cause: happens(event{kind: disaster}, 0, 9), misses: misses{"before the deletion": happens(event{kind: disaster}, 0, 4)},
	},
	{name: "lag by a wrong clock", rule: "loss", play: understatedLag, why: shiftedClock, cause: shifts(6*time.Second, 0, 9), misses: misses{"too little": shifts(4*time.Second, 0, 9)}},
	{
		name: "lag of a frozen node", rule: "loss", play: understatedLag, why: lateRequest, cause: happens(event{kind: fault, note: "node"}, 0, 9),
		misses: misses{"another node": strikes(0, 0, 9), "earlier": happens(event{kind: fault, note: "node"}, -9, -1)},
	},
	{
		name: "send against a rule", rule: "rules", play: func(s *script) {
			s.inspect = func(c *checker) { c.checkAccess(second(0), second(3), true, "the guest has sent") }
		},
		why: startingNode, cause: strikes(Kills, 1, 2), misses: misses{"earlier": strikes(Kills, -9, -1), "a partition": strikes(0, 1, 2)},
	},
}
