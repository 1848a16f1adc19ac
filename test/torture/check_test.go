package torture

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// script writes a history by hand. Each event takes a second, and begins a second after the last one.
type script struct {
	history
	topic *topic
	group *group
	clock time.Duration
}

func newScript(kind groupKind, featureName string) *script {
	s := &script{history: history{began: time.Now(), log: func(string, ...any) {}}, topic: &topic{name: "orders"}, clock: time.Hour}
	s.group = &group{groupKind: kind, name: "billing", topic: s.topic, feature: &feature{}}
	s.topic.groups = []*group{s.group}
	for _, f := range features {
		if f.name == featureName {
			s.topic.features, s.group.feature = []*feature{f}, f
		}
	}
	return s
}

func (s *script) record(kind eventKind, m *message, o outcome) *event {
	s.clock += 2 * time.Second
	e := &event{kind: kind, message: m, outcome: o, start: s.clock, end: s.clock + time.Second}
	if kind != sent && kind != read && kind != recalled && kind != fault {
		e.group = s.group
	}
	return s.add(e)
}

func (s *script) send(outcomes ...outcome) *message {
	m := &message{number: len(s.topic.messages), topic: s.topic, tag: "a", key: "k"}
	s.topic.messages = append(s.topic.messages, m)
	for _, o := range outcomes {
		s.record(sent, m, o)
	}
	return m
}

func at(offset int64) place { return place{"broker-a", 0, offset} }

func (s *script) store(m *message, places ...place) *message {
	for _, p := range places {
		s.record(read, m, succeeded).place = p
	}
	m.copies = places
	return m
}

func (s *script) consume(messages ...*message) {
	for _, m := range messages {
		s.record(delivered, m, succeeded).lease = leaseTime
		s.record(handled, m, succeeded)
	}
}

// stored returns a message that was acknowledged and is at the next offset.
func (s *script) stored() *message {
	return s.store(s.send(succeeded), at(int64(len(s.topic.messages))))
}

// disturb records a fault or an operation that lasts through the whole history.
func (s *script) disturb(kind eventKind, traits Trait) *event {
	return s.add(&event{kind: kind, traits: traits, group: s.group, outcome: succeeded, end: 2 * time.Hour})
}

// announce records a loss that spans the whole history.
func (s *script) announce(shard string, traits Trait) *event {
	e := s.disturb(loss, traits)
	e.place.shard = shard
	return e
}

func (s *script) brokenRules() (rules []string) {
	for _, v := range check(&s.history, s.topic) {
		rules = append(rules, v.rule)
	}
	return rules
}

// An anomaly breaks one rule, unless the history also has its documented cause.
type anomaly struct {
	name, rule string
	kind       groupKind
	feature    string
	play       func(*script)
	cause      func(*script)
}

func cause(kind eventKind, traits Trait) func(*script) {
	return func(s *script) { s.disturb(kind, traits) }
}

func first(s *script) *message { return s.topic.messages[0] }

var storageAnomalies = []anomaly{
	{name: "lost write", rule: "stored", play: func(s *script) {
		m := s.send(succeeded)
		s.consume(m)
	}, cause: func(s *script) { s.disturb(operation, 0).place.shard = "broker-a" }},
	{name: "write that a power cut has taken", rule: "stored", kind: groupKind{broadcast: true}, play: func(s *script) {
		s.send(succeeded).events[0].place = at(0)
		s.announce("broker-b", LosesData)
		s.announce("broker-a", LosesData).start = s.clock + time.Minute
	}, cause: func(s *script) { s.announce("broker-a", LosesData) }},
	{name: "write that is not salvaged", rule: "stored", kind: groupKind{broadcast: true}, play: func(s *script) {
		s.send(succeeded).events[0].place = at(0)
		s.announce("broker-a", LosesData|Forks)
	}, cause: func(s *script) { s.consume(s.store(first(s), at(7))) }},
	{name: "lost XA commit", rule: "stored", kind: groupKind{broadcast: true}, play: func(s *script) {
		s.send(succeeded).synced = true
		s.announce("broker-a", LosesData)
	}},
	{name: "more missing writes than retention explains", rule: "stored", play: func(s *script) {
		s.disturb(operation, Expires)
		s.send(succeeded).events[0].place = at(0)
		s.send(succeeded)
		s.topic.starts = []place{at(1)}
	}, cause: func(s *script) { s.topic.starts = []place{at(2)} }},
	{name: "deletion without retention", rule: "stored", play: func(s *script) { s.topic.starts = []place{at(1)} }, cause: cause(operation, Expires)},
	{name: "lost retry of an archived message", rule: "delivered", play: func(s *script) {
		s.topic.attributes = map[string]string{"retention.time": "forever"}
		s.record(delivered, s.stored(), succeeded)
	}, cause: func(s *script) { s.disturb(operation, Expires).end = time.Second }},
	{name: "lost spool", rule: "stored", kind: groupKind{broadcast: true}, play: func(s *script) {
		s.send(succeeded).events[0].spooled = true
	}, cause: cause(fault, LosesDisk)},
	{name: "write that was seen and is gone", rule: "stored", play: func(s *script) { s.store(s.send(unknown), at(0)).copies = nil }},
	{name: "aborted read", rule: "never visible", play: func(s *script) { s.consume(s.send(refused)) }},
	{name: "recalled read", rule: "never visible", play: func(s *script) {
		m := s.stored()
		s.record(recalled, m, succeeded)
		s.consume(m)
	}},
	{name: "duplicate write", rule: "stored once", play: func(s *script) {
		s.consume(s.store(s.send(refused, succeeded), at(0), at(1)))
	}, cause: func(s *script) { s.record(sent, first(s), unknown) }},
	{name: "duplicate despite deduplication", rule: "stored once", play: func(s *script) {
		s.topic.attributes = map[string]string{"dedup": "unique-key"}
		s.consume(s.store(s.send(unknown, succeeded), at(0), at(1)))
	}},
	{name: "two messages at an offset", rule: "offsets", play: func(s *script) {
		s.consume(s.store(s.send(succeeded), at(0)), s.store(s.send(succeeded), at(0)))
	}},
	{name: "torn batch", rule: "all or nothing", play: func(s *script) {
		whole, missing := s.store(s.send(unknown), at(0)), s.send(unknown)
		missing.batch = []*message{whole, missing}
		s.consume(whole)
	}},
	{name: "overtaking", rule: "key order", play: func(s *script) {
		early, late := s.store(s.send(succeeded), at(1)), s.store(s.send(succeeded), at(0))
		late.follows, late.repeated = early, true
		s.consume(early, late)
	}, cause: cause(operation, Throttles)},
	{name: "key in two queues", rule: "key order", play: func(s *script) {
		early, late := s.stored(), s.store(s.send(succeeded), place{"broker-b", 0, 0})
		late.follows = early
		s.consume(early, late)
	}, cause: cause(operation, MovesKeys)},
}

var deliveryAnomalies = []anomaly{
	{name: "skipped message", rule: "delivered", play: func(s *script) { s.stored() }, cause: func(s *script) { s.group.dead = map[int]bool{0: true} }},
	{name: "early delivery", rule: "not early", play: func(s *script) {
		s.stored().due = 2 * time.Hour
		s.consume(first(s))
	}, cause: cause(fault, ShiftsClock)},
	{name: "repeat without a cause", rule: "duplicate", play: func(s *script) { s.consume(s.stored(), first(s)) }, cause: cause(membership, 0)},
	{name: "lost lease", rule: "lease", kind: groupKind{leased: true}, play: func(s *script) { s.consume(s.stored(), first(s)) }, cause: cause(fault, CutsPower)},
	{name: "lost acknowledgement", rule: "acknowledged", kind: groupKind{leased: true}, play: func(s *script) {
		s.consume(s.stored())
		s.record(acked, first(s), succeeded)
		s.clock += leaseTime
		s.consume(first(s))
	}, cause: cause(operation, Replays)},
	{name: "wrong order", rule: "handled in order", kind: groupKind{ordered: true}, play: func(s *script) {
		early, late := s.stored(), s.stored()
		s.consume(late, early)
	}, cause: func(s *script) { s.record(deadLetter, first(s), succeeded) }},
	{name: "undone reset", rule: "reset", feature: resetName, play: func(s *script) {
		s.consume(s.stored())
		s.record(operation, nil, succeeded).feature = resetName
	}, cause: func(s *script) { s.record(delivered, first(s), succeeded) }},
	{name: "lost retry after a reset into the archive", rule: "reset", feature: resetName, kind: groupKind{leased: true}, play: func(s *script) {
		s.topic.attributes = map[string]string{"retention.time": "forever"}
		s.consume(s.stored())
		s.record(operation, nil, succeeded).feature = resetName
	}, cause: cause(operation, Expires)},
	{name: "two outputs", rule: "all or nothing", feature: transformName, kind: groupKind{wants: func(m *message) bool { return m.number == 0 }}, play: func(s *script) {
		input := s.stored()
		s.consume(input)
		input.outputs = []*message{s.stored(), s.stored()}
	}},
	{name: "no output", rule: "all or nothing", feature: transformName, play: func(s *script) { s.consume(s.stored()) }},
}

// chain makes the first events of a kind of some messages the consecutive steps of one Kafka client.
func chain(kind eventKind, messages ...*message) {
	var previous *event
	for _, m := range messages {
		e := m.events[slices.IndexFunc(m.events, func(e *event) bool { return e.kind == kind })]
		e.place, e.step, previous = m.copies[0], &step{m.copies[0].offset, previous}, e
	}
}

var kafkaAnomalies = []anomaly{
	{name: "duplicate of an idempotent send", rule: "stored once", play: func(s *script) {
		s.consume(s.store(s.send(succeeded), at(0), at(1)))
		first(s).numbered = true
		s.disturb(fault, Kills)
		s.announce("broker-a", LosesData)
	}, cause: func(s *script) { s.announce("broker-a", LosesData|Forks) }},
	{name: "duplicate at a fork", rule: "stored once", play: func(s *script) {
		s.consume(s.store(s.send(succeeded), at(0), at(1)))
		s.disturb(fault, Kills)
		s.announce("broker-a", LosesData|Forks)
	}, cause: func(s *script) { s.announce("broker-a", LosesData|Forks).note = uncommitted }},
	{name: "nonmonotonic send", rule: "send order", feature: "Kafka send", play: func(s *script) {
		early, late := s.store(s.send(succeeded), at(1)), s.store(s.send(succeeded), at(0))
		s.consume(late, early)
		chain(sent, early, late)
	}, cause: func(s *script) { s.announce("broker-a", LosesData) }},
	{name: "send to a shard with a reused name", rule: "send order", feature: "Kafka send", play: func(s *script) {
		early, late := s.store(s.send(succeeded), at(1)), s.store(s.send(succeeded), at(0))
		s.consume(late, early)
		chain(sent, early, late)
		s.disturb(operation, 0).place.shard = "broker-b"
	}, cause: func(s *script) { s.disturb(operation, 0).place.shard = "broker-a" }},
	{name: "nonmonotonic poll", rule: "poll order", feature: "Kafka group", play: func(s *script) {
		early, late := s.stored(), s.stored()
		s.consume(late, early)
		chain(delivered, late, early)
	}, cause: func(s *script) { s.announce("broker-a", LosesData) }},
	{name: "message at an offset that a member had read", rule: "delivered", feature: "Kafka group", play: func(s *script) {
		lost := s.send(unknown)
		s.record(delivered, lost, succeeded).step = &step{offset: 0}
		s.store(s.send(succeeded), at(0))
	}, cause: func(s *script) { s.announce("broker-a", LosesData) }},
	{name: "poll skip", rule: "poll skip", feature: "Kafka group", play: func(s *script) {
		before, after := s.stored(), s.store(s.send(succeeded), at(3))
		s.consume(before, after)
		chain(delivered, before, after)
	}, cause: func(s *script) {
		s.disturb(operation, Expires)
		s.topic.starts = []place{at(3)}
	}},
}

func TestTheCheckerFindsEachAnomalyUnlessItHasACause(t *testing.T) {
	for _, a := range slices.Concat(storageAnomalies, deliveryAnomalies, kafkaAnomalies) {
		t.Run(a.name, func(t *testing.T) {
			s := newScript(a.kind, a.feature)
			a.play(s)
			require.Equal(t, []string{a.rule}, s.brokenRules())
			if a.cause != nil {
				a.cause(s)
				require.Empty(t, s.brokenRules())
			}
		})
	}
}

func TestAViolationShowsOnlyTheEventsThatMatter(t *testing.T) {
	s := newScript(groupKind{}, "")
	s.record(fault, nil, succeeded).actor = "an earlier crash"
	s.clock += time.Minute
	s.consume(s.stored())
	s.record(fault, nil, succeeded).actor = "a partition"
	s.consume(s.send(refused))
	text := s.explain(check(&s.history, s.topic)[0])
	require.Contains(t, text, "never visible: message 1 of orders")
	require.Contains(t, text, "delivery of 1")
	require.Contains(t, text, "a partition")
	require.NotContains(t, text, "delivery of 0")
	require.NotContains(t, text, "an earlier crash")
}

func TestAWrongOrderIsFinalOnceAnAuditHasFoundNoDeadLetter(t *testing.T) {
	s := newScript(groupKind{ordered: true}, "")
	early, late := s.stored(), s.stored()
	s.group.audited = s.clock
	s.consume(late, early)
	require.True(t, check(&s.history, s.topic)[0].pending)
	s.group.audited = s.clock
	require.False(t, check(&s.history, s.topic)[0].pending)
}

func TestALossUnderRetentionNamesTheMessageThatWasNeverDelivered(t *testing.T) {
	s := newScript(groupKind{}, "")
	s.disturb(operation, Expires)
	lost := s.send(succeeded)
	s.consume(s.send(succeeded))
	s.topic.starts = []place{at(1)}
	violations := check(&s.history, s.topic)
	require.Len(t, violations, 1)
	require.Same(t, lost, violations[0].messages[0])
}
