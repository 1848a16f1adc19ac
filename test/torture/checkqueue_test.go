package torture

import "time"

// offer records a delivery to a queue's consumer, which has been there since the message was sent, and its successful handling.
func (s *script) offer(m *message, attempt int) *event {
	d := s.record(delivered, m, succeeded)
	d.start, d.attempt = m.events[0].start, attempt
	s.record(handled, m, succeeded)
	return d
}

// offeredTwice has deliveries that end at the seconds 7 and 21.
func offeredTwice(s *script) {
	m := s.stored()
	s.offer(m, 1)
	s.clock = second(18)
	s.offer(m, 1)
}

// offeredInReverse has deliveries that end at the seconds 11 and 15.
func offeredInReverse(s *script) {
	early, late := s.stored(), s.stored()
	first := s.offer(late, 1)
	s.offer(early, 1).previous = first
}

// rejects has a rejection from second 10 to 11.
func rejects(s *script) {
	m := s.stored()
	s.fail(m, 1)
	s.record(rejected, m, succeeded)
}

func readsDeadLetter(s *script) { s.record(deadLetter, s.first(), succeeded) }

// leavesQueue records the use of a temporary queue beside a fan-out, and finds a topic and some groups at the end.
func leavesQueue(used, topic string, groups ...string) act {
	return func(s *script) {
		s.topic.fanOut = &fanOut{}
		happens(event{kind: operation, feature: temporaryName, note: used, topic: s.topic}, 0, 9)(s)
		s.inspect = func(c *checker) { c.checkLeftOver([]string{"orders", topic}, groups) }
	}
}

const exclusiveQueue, autoDeleteQueue = exclusivePrefix + "1", autoDeletePrefix + "1"

var queueAnomalies = []anomaly{
	{
		name: "repeat without the flag", rule: "redelivered", kind: queueKind, play: offeredTwice, why: powerCut, cause: strikes(CutsPower, 7, 9),
		misses: misses{"later": strikes(CutsPower, 10, 12), "a crash": strikes(Kills, 7, 9), "its consumer leaves": rebalances(10)},
	},
	{name: "repeat that has the flag", rule: "redelivered", kind: queueKind, play: offeredTwice, cause: func(s *script) { s.first().find(delivered, s.group)[1].attempt = 2 }},
	{name: "slow first delivery", rule: "redelivered", kind: queueKind, play: offeredTwice, cause: func(s *script) { s.first().find(delivered, s.group)[0].attempt = 2 }},
	{
		name: "overtaken first delivery", rule: "queue order", kind: queueKind, play: offeredInReverse, why: changedMembers, cause: rebalances(12),
		misses: misses{
			"earlier": rebalances(-5), "later": rebalances(20), "a crash": strikes(Kills, 0, 20), "a member joins": happens(event{kind: membership, note: joins}, 12, 12),
		},
	},
	{
		name: "overtaken repeat", rule: "queue order", kind: queueKind, play: offeredInReverse,
		cause: func(s *script) { s.first().find(delivered, s.group)[0].attempt = 2 },
	},
	{
		name: "further attempt after a confirmed acknowledgement", rule: "acknowledged", kind: queueKind,
		play: func(s *script) {
			m := s.stored()
			s.offer(m, 1)
			s.record(acked, m, succeeded)
			s.offer(m, 2)
		},
		cause: func(s *script) { s.first().find(acked, s.group)[0].outcome = unknown },
	},
	{name: "rejection without a dead letter", rule: "delivered", kind: queueKind, play: rejects, cause: readsDeadLetter},
	{
		name: "dead letter that a power cut has taken", rule: "delivered", kind: queueKind, play: rejects, why: announcedLoss, cause: loses(shardB, 10, 11),
		misses: misses{"later": loses(shardB, 12, 13), "a takeover": forks(shardB, 10, 11)},
	},
	{
		name: "dead letter without a rejection", rule: "dead letter", kind: queueKind, play: both(func(s *script) { s.fail(s.stored(), 9) }, readsDeadLetter),
		misses: misses{"a crash": strikes(Kills, 0, 60), "a later rejection": func(s *script) { s.record(rejected, s.first(), succeeded) }},
	},
	{
		name: "waiting message that retention has deleted", rule: "delivered", kind: queueKind, play: func(s *script) {
			s.store(s.send(succeeded), at(0)).copies, s.topic.fanOut = nil, &fanOut{}
			expires(at(1))(s)
		},
		why: retention, cause: both(func(s *script) { s.topic.fanOut = nil }, isPurged),
		misses: misses{"the queue has made its topic": retains, "it has adopted its topic": func(s *script) { s.topic.fanOut = nil }},
	},
	{
		name: "second copy from a delayed exchange", rule: "stored once", why: salvagedCopy, cause: forks(shardB, 5, 6),
		play:   both(storedTwice(succeeded), func(s *script) { s.first().typed, s.first().delay = true, 2*time.Second }),
		misses: misses{"later": forks(shardB, 20, 21), "a power cut": loses(shardB, 5, 6), "a timer of the topic": both(forks(shardB, 5, 6), func(s *script) { s.first().typed = false })},
	},
	{name: "exclusive queue that stays", rule: "temporary", play: leavesQueue(exclusiveQueue, exclusiveQueue, exclusiveQueue), misses: misses{"a takeover": forks(shardA, 0, 9)}},
	{name: "retry topic that stays", rule: "temporary", play: leavesQueue(exclusiveQueue, "%RETRY%"+exclusiveQueue), misses: misses{"a takeover": forks(shardA, 10, 11)}},
	{name: "queue whose declaration had no answer", rule: "temporary", play: leavesQueue("", exclusiveQueue), misses: misses{"a takeover": forks(shardA, 0, 9)}},
	{
		name: "topic of a lost queue", rule: "temporary", play: leavesQueue(exclusiveQueue, exclusiveQueue), why: salvagedCopy, cause: forks(shardA, 1, 2),
		misses: misses{"later": forks(shardA, 10, 11), "a power cut": loses(shardA, 1, 2), "it had no messages": both(forks(shardA, 1, 2), func(s *script) { s.topic.fanOut = nil })},
	},
	{
		name: "queue that stays after its consumer", rule: "temporary", play: leavesQueue(autoDeleteQueue, autoDeleteQueue, autoDeleteQueue), why: announcedLoss, cause: loses(shardA, 1, 2),
		misses: misses{"later": loses(shardA, 10, 11), "a crash": strikes(Kills, 0, 9)},
	},
	{
		name: "queue that goes while it is used", rule: "temporary", cause: strikes(0, 3, 4), misses: misses{"later": strikes(0, 10, 11)},
		play: func(s *script) {
			s.inspect = func(c *checker) { c.checkKept(&event{start: second(0)}, second(9), true) }
		},
	},
}
