package torture

func purges(from, to int) act {
	return func(s *script) {
		happens(event{kind: operation, feature: purgeName, traits: Expires, topic: s.topic}, from, to)(s)
	}
}

// consumedLate stores a message in the second queue at second 3, and delivers it at second 6.
func consumedLate(s *script) {
	second := place{shardA, 1, 0}
	s.consume(s.store(s.sendTo(second), second))
}

func drainedAt(n int) act { return func(s *script) { s.topic.drained = second(n) } }

var shapeAnomalies = []anomaly{
	{
		name: "message that outlasts a purge", rule: "purge", feature: purgeName,
		play: both(func(s *script) { s.consume(s.store(s.sendTo(at(0)), at(0))) }, purges(20, 21)),
		why:  announcedLoss, cause: loses(shardA, 19, 30), misses: misses{"another shard": loses(shardB, 19, 30), "later": loses(shardA, 25, 30)},
	},
	{
		name: "message that is salvaged after a purge", rule: "purge", feature: purgeName,
		play: both(func(s *script) { s.consume(s.store(s.sendTo(at(0)), at(0))) }, purges(20, 21)),
		why:  salvagedCopy, cause: both(forks(shardA, -5, 10), operates(Forks, -5, 30)), misses: misses{
			"salvaged before": both(forks(shardA, -5, 10), operates(Forks, -5, 15)),
			"another shard":   both(forks(shardB, -5, 10), operates(Forks, -5, 30)),
			"not lost":        both(forks(shardA, 8, 10), operates(Forks, -5, 30)),
		},
	},
	{
		name: "purge of a later message", rule: "purge", feature: purgeName,
		play: both(both(purges(-10, -9), lostWrite), func(s *script) { s.topic.starts = []place{at(1)} }),
		why:  retention, cause: retains, misses: misses{"another topic": happens(event{kind: operation, traits: Expires, topic: &topic{}}, -5, -4)},
	},
	{
		name: "queue that is removed too early", rule: "shrink", feature: shrinkName, play: both(consumedLate, drainedAt(5)),
		why: announcedLoss, cause: loses(shardA, 0, 2),
		misses: misses{"earlier": loses(shardA, -10, -5), "later": loses(shardA, 4, 5), "another shard": loses(shardB, 0, 2)},
	},
}
