package torture

import "time"

var popping = groupKind{leased: true}

func undoneReset(s *script) {
	s.consume(s.stored())
	resets(20)(s)
}

var deliveryAnomalies = []anomaly{
	{name: "skipped message", rule: "delivered", play: func(s *script) { s.stored() }, cause: func(s *script) { s.fail(s.first(), maxRetries); s.bury(s.first()) }},
	{
		name: "message that has expired unread", rule: "delivered", play: func(s *script) { s.store(s.send(succeeded), at(0)) },
		why: retention, cause: both(expires(at(1)), func(s *script) { s.first().copies = nil }), misses: misses{"it is retained": retains},
	},
	{
		name: "retry that a power cut has taken", rule: "delivered", play: func(s *script) { s.fail(s.stored(), 2) }, why: announcedLoss, cause: loses(shardA, 13, 14),
		misses: misses{"the first retry": loses(shardA, 9, 10), "later": loses(shardA, 20, 21), "another shard": loses(shardB, 13, 14), "a takeover": forks(shardA, 13, 14)},
	},
	{
		name: "purged message of a group with offsets", rule: "delivered", play: func(s *script) {
			s.store(s.send(succeeded), at(0)).copies = nil
			both(holdsFromStart, expires(at(1)))(s)
		},
		why: retention, cause: isPurged, misses: misses{"retention": retains},
	},
	{
		name: "expired message of a broadcast member", rule: "delivered", kind: groupKind{broadcast: true}, play: func(s *script) {
			s.consume(s.stored())
			s.store(s.send(succeeded), at(0)).copies = nil
			s.topic.starts = []place{at(1)}
			operates(Expires, 60, 61)(s) // the member has had the time to commit
		},
		why: retention, cause: operates(Expires, 15, 16), misses: misses{"after its commit": operates(Expires, 58, 59)},
	},
	{name: "lost retry of an archived message", rule: "delivered", play: func(s *script) { s.archive(); s.fail(s.stored(), 1) }},
	{name: "lost dead letter of an archived message", rule: "delivered", play: func(s *script) { s.archive(); s.fail(s.stored(), maxRetries) }},
	{
		name: "expired entry of a lite topic", rule: "delivered", kind: popping, feature: liteName, play: func(s *script) {
			s.archive()
			s.stored().lite, s.stored().lite = "room", "room"
			s.consume(s.first())
		},
		why: retention, cause: expiresLite("room", 2),
		misses: misses{"the entry before": expiresLite("room", 1), "another lite topic": expiresLite("hall", 2)},
	},
	{name: "dead letter without a delivery", rule: "dead letter", play: func(s *script) { s.bury(s.stored()) }, misses: misses{"a crash": strikes(Kills, 0, 9)}},
	{
		name: "dead letter before its last attempts", rule: "dead letter", kind: popping, play: func(s *script) {
			s.fail(s.stored(), maxRetries-1)
			s.clock = second(60)
			s.bury(s.first())
		},
		why: lostDelivery, cause: strikes(0, 20, 35), misses: misses{"shorter than a lease": strikes(0, 20, 25), "later": strikes(0, 70, 99)},
	},
	{
		name: "dead letter that is dated before its message", rule: "dead letter", kind: popping, play: func(s *script) {
			s.fail(s.stored(), maxRetries+1)
			s.bury(s.first())
			s.first().find(deadLetter, s.group)[0].start -= 6 * time.Minute
		},
		cause: both(shifts(3*time.Minute, 0, 30), shifts(3*time.Minute, 1, 30)), misses: misses{"one step": shifts(3*time.Minute, 0, 30)},
	},
	{
		name: "early delivery", rule: "not early", play: func(s *script) {
			m := s.stored()
			m.delay, m.due = 10*time.Second, second(12)
			s.consume(m)
		},
		why: shiftedClock, cause: shifts(6*time.Second, 4, 9), misses: misses{"too little": shifts(4*time.Second, 4, 9), "earlier": shifts(6*time.Second, -30, -20)},
	},
	{
		name: "delivery before the commit", rule: "not early", play: func(s *script) { s.stored().due = second(12); s.consume(s.first()) },
		misses: misses{"a wrong clock": shifts(time.Minute, 0, 9)},
	},
	{name: "undone reset", rule: "reset", feature: resetName, play: undoneReset, cause: func(s *script) { s.clock = second(30); s.consume(s.first()) }},
	{
		name: "lost reset", rule: "reset", feature: resetName, play: undoneReset, why: announcedLoss, cause: loses(shardA, 19, 21),
		misses: misses{"later": loses(shardA, 21, 22), "another shard": loses(shardB, 19, 21)},
	},
	{
		name: "two outputs", rule: "all or nothing", feature: transformName, kind: groupKind{wants: func(m *message) bool { return m.number == 0 }}, play: func(s *script) {
			s.consume(s.stored())
			s.first().outputs = []*message{s.stored(), s.stored()}
		},
		why: salvagedCopy, cause: forks(shardA, 10, 11), misses: misses{"later": forks(shardA, 20, 21), "another shard": forks(shardB, 10, 11), "a power cut": loses(shardA, 10, 11)},
	},
	{
		name: "no output of a dead letter that has expired", rule: "all or nothing", feature: transformName, kind: popping,
		play: func(s *script) { s.consume(s.stored()) },
		why:  retention, cause: expiresLetter, misses: misses{"no resend": both(strikes(Kills, 10, 655), retains), "a confirmed output": both(expiresLetter, func(s *script) {
			s.first().outputs = []*message{s.send(succeeded)}
		})},
	},
	{name: "no output", rule: "all or nothing", feature: transformName, play: func(s *script) { s.consume(s.stored()) }},
}

// handledAgain handles a message at second 8, and again after second 60.
func handledAgain(times int) act {
	return func(s *script) {
		s.consume(s.stored())
		s.clock = second(60)
		for range times {
			s.consume(s.first())
		}
	}
}

// filtered gives the handlings of the first message their filters.
func filtered(filters ...string) act {
	return func(s *script) {
		for i, h := range s.first().find(handled, s.group) {
			h.note = filters[i]
		}
	}
}

func committedAndHandledAgain(s *script) {
	handledAgain(1)(s)
	s.first().find(handled, s.group)[0].commit = &event{start: second(9), end: second(10)}
}

func importsAt(at int) act {
	return happens(event{kind: operation, feature: importName, traits: MovesKeys}, at, at)
}

// acknowledgedTwice has its first acknowledgement at second 606.
func acknowledgedTwice(s *script) {
	s.stored()
	s.clock = second(600)
	s.acknowledge(s.first())
	s.clock = second(660)
	s.acknowledge(s.first())
}

// leasedTwice delivers at seconds 602 and 606.
func leasedTwice(s *script) {
	s.stored()
	s.clock = second(600)
	s.consume(s.first(), s.first())
}

func movesLead(shard string, at int) act {
	return happens(event{kind: operation, traits: Survivable, place: place{shard: shard}}, at, at)
}

func removesShardB(from, to int) act {
	return happens(event{kind: operation, traits: Exclusive | MovesKeys, place: place{shard: shardB}}, from, to)
}

var repeatAnomalies = []anomaly{
	{
		name: "repeat after a rebalance", rule: "duplicate", play: handledAgain(1), why: changedMembers, cause: rebalances(12),
		misses: misses{"earlier": rebalances(-20), "after the commit": rebalances(20), "another group": happens(event{kind: membership, group: &group{name: "audit"}}, 12, 12)},
	},
	{
		name: "repeat under a new leader", rule: "duplicate", play: handledAgain(1), why: changedLeader, cause: movesLead(shardA, 12),
		misses: misses{"another shard": movesLead(shardB, 12), "after the commit": strikes(Kills, 20, 30), "earlier": strikes(Kills, -30, -22), "the bucket": strikes(SparesNodes, 0, 60)},
	},
	{
		name: "two repeats under a new leader", rule: "duplicate", play: both(handledAgain(2), movesLead(shardA, 12)), why: announcedLoss, cause: loses(shardA, -60, -59),
		misses: misses{"another shard": loses(shardB, -60, -59), "long ago": loses(shardA, -1000, -999)},
	},
	{
		name: "repeat of a broadcast", rule: "duplicate", kind: groupKind{broadcast: true}, play: handledAgain(1), why: changedMembers, cause: rebalances(12),
		misses: misses{"before the handling": rebalances(7), "after the commit": rebalances(20)},
	},
	{
		name: "repeat for another filter", rule: "duplicate", play: both(handledAgain(1), filtered("a", "*")), why: otherFilter, cause: movesLead(shardA, 40),
		misses: misses{"another shard": movesLead(shardB, 40), "later": movesLead(shardA, 90), "the same filter": both(filtered("a", "a"), movesLead(shardA, 40))},
	},
	{
		name: "repeat after new queues", rule: "duplicate", play: handledAgain(1), why: changedQueues, cause: operates(MovesKeys, 0, 1),
		misses: misses{"earlier": operates(MovesKeys, -60, -50), "another topic": happens(event{kind: operation, traits: MovesKeys, topic: &topic{}}, 0, 1)},
	},
	{name: "fifty handlings", rule: "duplicate", play: handledAgain(49), misses: misses{"an earlier fault": strikes(Kills, -25, -24), "a long fault": strikes(Kills, 0, 600)}},
	{
		name: "two replays", rule: "duplicate", play: handledAgain(2), why: replay, cause: both(resets(30), resets(66)),
		misses: misses{"one reset": resets(30), "one before the send": both(resets(0), resets(30)), "one afterwards": both(resets(30), resets(80))},
	},
	{
		name: "repeat after a commit", rule: "duplicate", play: committedAndHandledAgain,
		why: announcedLoss, cause: loses(shardA, 10, 20), misses: misses{"a rebalance": rebalances(11), "a crash": strikes(Kills, 11, 20), "a later loss": loses(shardA, 11, 20)},
	},
	{
		name: "member that a new leader moves back", rule: "duplicate", play: committedAndHandledAgain, why: announcedLoss, cause: both(loses(shardA, -70, -60), movesLead(shardA, 8)),
		misses: misses{"no loss": movesLead(shardA, 8), "the same leader": loses(shardA, -70, -60), "an old loss": both(loses(shardA, -1010, -1000), movesLead(shardA, 8))},
	},
	{
		name: "member that a new leader moves back after a removal", rule: "duplicate", play: committedAndHandledAgain, why: announcedLoss,
		cause: both(loses(shardA, -70, -60), removesShardB(-30, 11)),
		misses: misses{
			"no loss":            removesShardB(-30, 11),
			"an earlier removal": both(loses(shardA, -70, -60), removesShardB(-30, 5)),
			"the shard drains":   both(loses(shardA, -70, -60), removesShardB(-30, 40)),
		},
	},
	{
		name: "member that a restarted server moves back", rule: "duplicate", play: committedAndHandledAgain, why: announcedLoss, cause: strikes(Kills|MimicsLoss, 8, 9),
		misses: misses{"with sync durability": strikes(Kills, 8, 9), "after the commit": strikes(Kills|MimicsLoss, 11, 20)},
	},
	{
		name: "broadcast after an import", rule: "duplicate", kind: groupKind{broadcast: true}, play: both(handledAgain(1), func(s *script) { s.topic.name = importedTopic }),
		why: replay, cause: importsAt(40), misses: misses{"earlier": importsAt(0), "no broadcast": both(importsAt(40), func(s *script) { s.group.broadcast = false })},
	},
	{
		name: "repeat of a second copy", rule: "duplicate", play: both(handledAgain(1), func(s *script) { s.record(sent, s.first(), unknown) }),
		why: repeatedSend, cause: func(s *script) { s.store(s.first(), at(1), at(2)) }, misses: misses{"it is not stored": func(*script) {}},
	},
	{
		name: "lost acknowledgement", rule: "acknowledged", kind: popping, play: acknowledgedTwice, why: powerCut, cause: strikes(CutsPower, 607, 620),
		misses: misses{"ten minutes earlier": strikes(CutsPower, 5, 9), "after the sync": strikes(CutsPower, 610, 620), "a crash": strikes(Kills, 607, 620)},
	},
	{
		name: "acknowledged and replayed", rule: "acknowledged", kind: popping, play: acknowledgedTwice, why: replay, cause: resets(630),
		misses: misses{
			"later": resets(670), "a resend of dead letters": resends(630),
			"a resend after an outage and an expired letter": both(both(strikes(Kills, 610, 655), resends(657)), retains),
		},
	},
	{
		name: "acknowledged and salvaged", rule: "acknowledged", kind: popping, play: acknowledgedTwice, why: salvagedCopy, cause: forks(shardA, 590, 600),
		misses: misses{"later": forks(shardA, 610, 620), "another shard": forks(shardB, 590, 600), "a power cut": loses(shardA, 590, 600)},
	},
	{
		name: "late acknowledgement", rule: "acknowledged", kind: popping, play: acknowledgedTwice, why: shiftedClock, cause: shifts(6*time.Second, 603, 605),
		misses: misses{"too little": shifts(4*time.Second, 603, 605), "earlier": shifts(6*time.Second, 500, 510)},
	},
	{
		name: "lost lease", rule: "lease", kind: popping, play: leasedTwice, why: powerCut, cause: strikes(CutsPower, 603, 605),
		misses: misses{"ten minutes earlier": strikes(CutsPower, 5, 9), "after the sync": strikes(CutsPower, 605, 606), "a crash": strikes(Kills, 603, 605)},
	},
	{
		name: "short lease", rule: "lease", kind: popping, play: leasedTwice, why: shiftedClock, cause: shifts(6*time.Second, 603, 609),
		misses: misses{"too little": shifts(4*time.Second, 603, 609), "earlier": shifts(6*time.Second, 500, 510)},
	},
	{name: "lease beside a replay", rule: "lease", kind: popping, play: leasedTwice, why: replay, cause: resets(605), misses: misses{"later": resets(608), "before the send": resets(0)}},
}

// expiresLetter lets a message use up its attempts in an outage, and retention delete its dead letter after a resend.
func expiresLetter(s *script) { both(both(strikes(Kills, 10, 655), resends(657)), retains)(s) }
