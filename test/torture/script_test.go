package torture

import (
	"cmp"
	"slices"
	"time"
)

// script writes a history by hand. The events of messages last from second 2 to 3, from 4 to 5, and so on.
type script struct {
	history
	topic   *topic
	group   *group
	clock   time.Duration
	inspect func(*checker) // a rule that an actor checks, in place of those of the topic
}

func newScript(kind groupKind, featureName string) *script {
	s := &script{history: history{began: time.Now(), log: func(string, ...any) {}}, topic: &topic{name: "orders"}, clock: second(0)}
	s.group = &group{groupKind: kind, name: "billing", topic: s.topic, feature: &feature{}, audited: second(3 * 3600)}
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
	s.topic.messages, s.messages = append(s.topic.messages, m), append(s.messages, m)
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

func second(n int) time.Duration { return time.Hour + time.Duration(n)*time.Second }

func (s *script) first() *message { return s.topic.messages[0] }

// sendTo returns a message whose acknowledgement has named a place.
func (s *script) sendTo(p place) *message {
	m := s.send(succeeded)
	m.events[0].place = p
	return m
}

func (s *script) fail(m *message, times int) {
	for range times {
		s.record(delivered, m, succeeded)
		s.record(handled, m, refused)
	}
}

func (s *script) acknowledge(m *message) {
	s.consume(m)
	s.record(acked, m, succeeded)
}

func (s *script) bury(m *message) {
	s.record(deadLetter, m, succeeded)
	s.group.dead = map[int]bool{m.number: true}
}

func (s *script) archive() {
	s.topic.attributes = map[string]string{"retention.time": "forever"}
	retains(s)
}

func (s *script) check() *checker {
	slices.SortStableFunc(s.disturbances, func(a, b *event) int { return cmp.Compare(a.start, b.start) })
	if s.inspect == nil {
		s.topic.noteSurvivors()
		return check(&s.history, s.topic)
	}
	c := newChecker(&s.history, s.topic)
	s.inspect(c)
	return c
}

// chain makes the first events of a kind of some messages the consecutive steps of one Kafka client.
func chain(kind eventKind, messages ...*message) {
	var previous *event
	for _, m := range messages {
		e := m.events[slices.IndexFunc(m.events, ofKind(kind))]
		e.place, e.step, previous = m.copies[0], &step{offset: m.copies[0].offset, previous: previous}, e
	}
}

// An act is a part of a history.
type act func(*script)

func both(one, other act) act { return func(s *script) { one(s); other(s) } }

// happens records an event between two seconds.
func happens(e event, from, to int) act {
	return func(s *script) {
		own := e
		own.start, own.end, own.outcome = second(from), second(to), cmp.Or(e.outcome, succeeded)
		if e.kind == membership || e.traits&Replays != 0 {
			own.group = cmp.Or(e.group, s.group)
		}
		s.add(&own)
	}
}

func strikes(traits Trait, from, to int) act {
	return happens(event{kind: fault, traits: traits}, from, to)
}

func operates(traits Trait, from, to int) act {
	return happens(event{kind: operation, traits: traits}, from, to)
}

func rebalances(at int) act { return happens(event{kind: membership}, at, at) }

func resets(at int) act {
	return happens(event{kind: operation, feature: resetName, traits: Replays}, at, at)
}

func resends(at int) act {
	return happens(event{kind: operation, feature: resendName, traits: Replays}, at, at)
}

func loses(shard string, from, to int) act {
	return happens(event{kind: loss, traits: LosesData, place: place{shard: shard}}, from, to)
}

func forks(shard string, from, to int) act {
	return happens(event{kind: loss, traits: LosesData | Forks, place: place{shard: shard}}, from, to)
}

func shifts(by time.Duration, from, to int) act {
	return happens(event{kind: fault, traits: ShiftsClock, shift: by}, from, to)
}

var retains = operates(Expires, -100, -99)

func expires(start place) act {
	return both(retains, func(s *script) { s.topic.starts = []place{start} })
}

func expiresLite(name string, first int) act {
	return func(s *script) { s.topic.liteStarts = map[liteQueue]int{{name, shardA}: first} }
}

// holdsFromStart gives the group its first offsets before the first send.
var holdsFromStart = happens(event{kind: operation, feature: firstOffsetsName, traits: Replays}, -200, -199)

func isPurged(s *script) {
	happens(event{kind: operation, traits: Expires, topic: s.topic}, 100, 101)(s)
}

// removes records a removal, whose last complete audit was at its beginning, and has found the messages with some numbers.
func removes(shard string, from, to int, found ...int) act {
	return func(s *script) {
		happens(event{kind: operation, traits: MovesKeys, place: place{shard: shard}}, from, to)(s)
		audit := &shardAudit{removal: s.disturbances[len(s.disturbances)-1], complete: second(from), copies: map[int][]place{}}
		for _, number := range found {
			audit.copies[number] = s.messages[number].places()
		}
		s.topic.shardAudits = append(s.topic.shardAudits, audit)
	}
}

// refusesRemoval is an attempt to remove another shard, two hours later.
var refusesRemoval = both(removes(shardB, 7200, 7201), func(s *script) { s.topic.shardAudits[0].removal.outcome = refused })

const shardA, shardB = "broker-a", "broker-b"
