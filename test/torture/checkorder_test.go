package torture

var ordered = groupKind{ordered: true}

// overtaking sends two messages at second 2.
func overtaking(s *script) {
	early := s.send(succeeded)
	s.clock = second(0)
	late := s.send(succeeded)
	late.follows, late.repeated = early, true
	s.consume(s.store(early, at(1)), s.store(late, at(0)))
}

func inTwoQueues(s *script) {
	early, late := s.stored(), s.store(s.send(succeeded), place{shardB, 0, 0})
	late.follows = early
	s.consume(early, late)
}

var expiresFirst = both(expires(at(2)), func(s *script) { s.first().copies = nil })

func prefetchesFirst(s *script) { s.first().find(delivered, s.group)[0].actor = "a former member" }

var orderAnomalies = []anomaly{
	{
		name: "overtaking", rule: "key order", play: overtaking, why: changedQueues, cause: operates(MovesKeys, 0, 9),
		misses: misses{
			"earlier": operates(MovesKeys, -61, -60), "another topic": happens(event{kind: operation, traits: MovesKeys, topic: &topic{}}, 0, 9),
			"a synchronous send": both(operates(MovesKeys, 0, 9), func(s *script) { s.messages[1].repeated = false }),
		},
	},
	{name: "salvaged out of order", rule: "key order", play: overtaking, why: announcedLoss, cause: forks(shardA, 2, 3), misses: misses{"later": forks(shardA, 4, 9)}},
	{
		name: "old route after a takeover", rule: "key order", play: both(inTwoQueues, operates(MovesKeys, -61, -60)), why: changedQueues,
		cause:  operates(Exclusive|Forks, -40, -30),
		misses: misses{"a moved lead": movesLead(shardA, -30), "the bucket": strikes(SparesNodes, -40, -30), "earlier": operates(Exclusive|Forks, -55, -45)},
	},
	{
		name: "key in two queues", rule: "key order", play: inTwoQueues, why: changedQueues, cause: operates(MovesKeys, -31, -30),
		misses: misses{
			"all routes are new": both(operates(MovesKeys, -61, -60), strikes(Kills, -5, 0)), "later": operates(MovesKeys, 8, 9),
			"another topic": happens(event{kind: operation, traits: MovesKeys, topic: &topic{}}, 0, 9),
		},
	},
	{
		name: "wrong order", rule: "handled in order", kind: ordered, play: func(s *script) {
			early, late := s.stored(), s.stored()
			s.consume(late, early)
		},
		misses: misses{"a later dead letter": func(s *script) { s.fail(s.first(), maxRetries); s.bury(s.first()) }},
	},
	{
		name: "order behind an expired message", rule: "handled in order", kind: ordered, play: func(s *script) {
			early, late := s.stored(), s.stored()
			s.consume(late, early)
		},
		why: retention, cause: both(expiresFirst, prefetchesFirst), misses: misses{
			"one member has got both": expiresFirst, "it is retained": prefetchesFirst,
			"the group has offsets": both(holdsFromStart, both(expiresFirst, prefetchesFirst)),
		},
	},
	{
		name: "order behind an expired dead letter", rule: "handled in order", kind: ordered, play: func(s *script) {
			s.archive()
			s.fail(s.stored(), maxRetries)
			s.consume(s.stored(), s.first())
		},
		why: retention, cause: resends(100), misses: misses{"it is new": retains, "an earlier resend": resends(-5)},
	},
}

func nonmonotonicSends(s *script) {
	early, late := s.store(s.send(succeeded), at(1)), s.store(s.send(succeeded), at(0))
	s.consume(late, early)
	chain(sent, early, late)
}

// readsAgain has a member commit the message at an offset, read one that is sent at second 22, and get the first one again.
func readsAgain(offset int64, next place) act {
	return func(s *script) {
		first := s.store(s.send(succeeded), at(offset))
		s.consume(first)
		first.find(handled, s.group)[0].commit = &event{start: second(9), end: second(10)}
		s.clock = second(20)
		later := s.store(s.send(succeeded), next)
		s.consume(later)
		s.clock = second(60)
		s.consume(first)
		for _, m := range s.topic.messages {
			for _, d := range m.find(delivered, s.group) {
				d.place, d.step = m.copies[0], &step{offset: m.copies[0].offset}
			}
		}
	}
}

var kafkaAnomalies = []anomaly{
	{
		name: "partition that is read from its start again", rule: "duplicate", feature: "Kafka group", play: readsAgain(0, at(1)),
		why: announcedLoss, cause: loses(shardA, 20, 40),
		misses: misses{"nothing lost was read": loses(shardA, 30, 40), "another shard": loses(shardB, 20, 40), "a crash": strikes(Kills, 35, 40)},
	},
	{
		name: "partition that is read again before it expires", rule: "duplicate", feature: "Kafka group",
		play: both(both(readsAgain(0, at(1)), expires(at(1))), func(s *script) { s.first().copies = nil }),
		why:  announcedLoss, cause: loses(shardA, 20, 40), misses: misses{"nothing lost was read": loses(shardA, 30, 40), "another shard": loses(shardB, 20, 40)},
	},
	{
		name: "expired message that is read again, and whose send has met a loss of another shard", rule: "duplicate", feature: "Kafka group",
		play: func(s *script) {
			both(readsAgain(0, at(1)), expires(at(2)))(s)
			s.first().copies, s.topic.messages[1].copies = nil, nil
			loses(shardB, 1, 3)(s)
			begins := s.store(s.sendTo(at(0)), at(0)) // shows the restart, because its place is certain
			s.consume(begins)
			begins.copies, begins.find(delivered, s.group)[0].step = nil, &step{offset: 0}
		},
		why: announcedLoss, cause: loses(shardA, 20, 40), misses: misses{"nothing lost was read": loses(shardA, 30, 40)},
	},
	{
		name: "repeat from the middle of a partition that expires later", rule: "duplicate", feature: "Kafka group",
		play: both(both(readsAgain(5, at(6)), operates(Expires, 100, 101)), func(s *script) { s.first().copies, s.topic.starts = nil, []place{at(6)} }),
		misses: misses{"a loss": loses(shardA, 20, 40), "a loss, with transactions": both(loses(shardA, 20, 40), func(s *script) {
			s.topic.features = append(s.topic.features, featureNamed(kafkaTransactionName))
			s.sendTo(at(4))
		})},
	},
	{name: "repeat from the middle of a partition", rule: "duplicate", feature: "Kafka group", play: readsAgain(5, at(6)), misses: misses{"a loss": loses(shardA, 20, 40)}},
	{
		name: "restart of another partition", rule: "duplicate", feature: "Kafka group", play: readsAgain(0, place{shardA, 1, 1}),
		misses: misses{"a loss": loses(shardA, 20, 40)},
	},
	{
		name: "duplicate of an idempotent send", rule: "stored once", play: both(storedTwice(succeeded), func(s *script) { s.first().numbered = true }),
		why: salvagedCopy, cause: forks(shardA, 2, 3), misses: misses{"a crash": strikes(Kills, 0, 9), "a power cut": loses(shardA, 2, 3), "later": forks(shardA, 4, 9)},
	},
	{
		name: "nonmonotonic send", rule: "send order", feature: "Kafka send", play: nonmonotonicSends, why: announcedLoss, cause: loses(shardA, 3, 5),
		misses: misses{"later": loses(shardA, 4, 5), "another shard": loses(shardB, 3, 5)},
	},
	{
		name: "send to a shard with a reused name", rule: "send order", feature: "Kafka send", play: nonmonotonicSends, why: removedShard,
		cause:  both(removes(shardA, 4, 5, 0), func(s *script) { s.first().copies = nil }),
		misses: misses{"later": removes(shardA, 8, 9), "called off": removes(shardA, 4, 5, 0), "another shard": removes(shardB, 4, 5)},
	},
	{
		name: "nonmonotonic poll", rule: "poll order", feature: "Kafka group", play: func(s *script) {
			early, late := s.stored(), s.stored()
			s.consume(late, early)
			chain(delivered, late, early)
		},
		why: announcedLoss, cause: loses(shardA, 6, 13), misses: misses{"behind both messages": loses(shardA, 8, 13)},
	},
	{
		name: "message at an offset that a member had read", rule: "delivered", feature: "Kafka group", play: func(s *script) {
			s.record(delivered, s.send(unknown), succeeded).step = &step{offset: 7}
			loses(shardA, 2, 5)(s)
			s.stored()
		},
		why: announcedLoss, cause: func(s *script) { s.first().events[1].step.offset = s.messages[1].copies[0].offset },
		misses: misses{"another partition": func(s *script) {
			e := s.first().events[1]
			e.step.offset = s.messages[1].copies[0].offset
			e.place = place{shardA, 1, e.step.offset}
		}},
	},
	{
		name: "poll skip", rule: "poll skip", feature: "Kafka group", play: func(s *script) {
			before, after := s.stored(), s.store(s.send(succeeded), at(3))
			s.consume(before, after)
			chain(delivered, before, after)
		},
		why: retention, cause: expires(at(3)), misses: misses{
			"one offset short": expires(at(2)), "another queue": expires(place{shardA, 1, 3}), "the group has offsets": both(holdsFromStart, expires(at(3))),
		},
	},
	{
		name: "poll skip over a committed record", rule: "poll skip", feature: "Kafka group", play: func(s *script) {
			s.topic.features = append(s.topic.features, featureNamed(kafkaTransactionName))
			before, skipped, after := s.stored(), s.stored(), s.store(s.send(succeeded), at(5))
			s.consume(before, skipped, after)
			chain(delivered, before, after)
		},
		cause: func(s *script) { chain(delivered, s.messages...) }, // only aborted offsets lie between these
	},
	{
		name: "message at the offset of a transaction that a takeover has lost", rule: "delivered", feature: "Kafka group", play: func(s *script) {
			lost := s.send(unknown).events[0]
			lost.step, s.topic.forkedSends = &step{offset: 7}, timeline{lost}
			s.stored()
		},
		why: announcedLoss, cause: func(s *script) { s.topic.forkedSends[0].step.offset = s.messages[1].copies[0].offset },
		misses: misses{"another partition": func(s *script) {
			e := s.topic.forkedSends[0]
			e.step.offset = s.messages[1].copies[0].offset
			e.place = place{shardA, 1, e.step.offset}
		}},
	},
	{
		name: "two outputs of an input", rule: "exactly once", feature: kafkaLoopName, play: loops(succeeded, succeeded),
		why: announcedLoss, cause: forks(shardA, 10, 11), misses: misses{"a crash": strikes(Kills, 10, 11), "a power cut": loses(shardA, 10, 11), "later": forks(shardA, 90, 99)},
	},
	{
		name: "input without an output", rule: "exactly once", feature: kafkaLoopName, play: loops(unknown),
		why: announcedLoss, cause: forks(shardA, 10, 11), misses: misses{"a crash": strikes(Kills, 10, 11), "later": forks(shardA, 90, 99)},
	},
	{
		name: "output of an unknown commit that nobody has seen", rule: "exactly once", feature: kafkaLoopName, play: loops(unknown),
		why: retention, cause: retains, misses: misses{"an archive": (*script).archive},
	},
	{name: "input whose only output is aborted", rule: "exactly once", feature: kafkaLoopName, play: loops(refused), misses: misses{"retention": retains}},
}

// loops has the loop handle one input, and send an output for each outcome from second 10 on.
func loops(outcomes ...outcome) act {
	return func(s *script) {
		input := s.stored()
		s.consume(input)
		for _, o := range outcomes {
			output := s.send(o)
			output.tag, input.loopOutputs = "copy", append(input.loopOutputs, output)
			if o == succeeded {
				s.consume(s.store(output, at(int64(len(s.messages)))))
			}
		}
	}
}
