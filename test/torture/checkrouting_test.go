package torture

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// binds makes a binding for the tags a and b at a second. It has no lag 20 seconds later, or at second 20.
func binds(start bindingStart, made int) act {
	return func(s *script) {
		b := &binding{tags: []string{"a", "b"}, start: start, made: &event{start: second(made), end: second(made)}, since: second(made)}
		b.idle = []time.Duration{second(max(made, 0) + 20)}
		s.topic.destinations = []*destination{{name: "copies", bindings: []*binding{b}, audit: reading{copies: map[int][]place{}}}}
	}
}

func (s *script) destination() *destination { return s.topic.destinations[0] }

// routes stores the next message, and gives it copies.
func routes(copies ...place) act {
	return func(s *script) {
		m := s.stored()
		s.consume(m)
		s.destination().audit.copies[m.number] = copies
	}
}

func routesFromStart(copies ...place) act { return both(binds(beforeLoad, -50), routes(copies...)) }

func countsLost(s *script) { s.destination().bindings[0].lost = 1 }

func expiresInDestination(s *script) { s.destination().audit.starts = []place{at(1)} }

// removesCopies records a removal, whose last reading of the destination was at its beginning.
func removesCopies(from, to int) act {
	return func(s *script) {
		s.destination().removals = []*shardReading{{removal: &event{start: second(from), end: second(to)}, complete: second(from)}}
	}
}

// readsCopy records a further removal, whose reading has found a copy of the first message.
func readsCopy(copied place) act {
	return func(s *script) {
		found := reading{copies: map[int][]place{s.first().number: {copied}}}
		s.destination().removals = append(s.destination().removals, &shardReading{reading: found, removal: &event{start: second(30), end: second(40)}, complete: second(30)})
	}
}

func resizesDestination(at int) act {
	return func(s *script) { s.destination().resize = &event{start: second(at), end: second(at)} }
}

func withinAResize(s *script) {
	both(routesFromStart(at(1)), routes(at(0)))(s)
	early, late := s.messages[0], s.messages[1]
	early.events[1].place, late.events[1].place, late.follows = place{shardA, 0, 0}, place{shardB, 0, 0}, early
	early.copies, late.copies = early.places(), late.places()
	s.topic.resized = &resizeSteps{[]map[string]int32{{shardA: 1}, {shardB: 1}}, []time.Duration{second(-10), second(9)}}
	operates(Resizes, -20, 30)(s)
}

var routingAnomalies = []anomaly{
	{
		name: "original deleted before its copy", rule: "routed", play: routesFromStart(), why: retention, cause: both(isPurged, both(expiresFirst, countsLost)),
		misses: misses{"it is not counted": both(isPurged, expiresFirst), "another one is counted": both(isPurged, countsLost), "no purge": both(expiresFirst, countsLost)},
	},
	{
		name: "original deleted before its binding", rule: "routed", play: both(binds(fromEarliest, 30), routes()), why: retention, cause: expiresFirst,
		misses: misses{"it is retained": retains},
	},
	{
		name: "expired copy of a binding", rule: "routed", play: routesFromStart(), why: retention, cause: both(retains, expiresInDestination),
		misses: misses{"no retention": expiresInDestination, "no copy has expired": retains, "two are missing": both(both(retains, expiresInDestination), routes())},
	},
	{
		name: "copy on a removed shard", rule: "routed", play: routesFromStart(), why: removedShard, cause: removesCopies(10, 15),
		misses: misses{"read after the lag had ended": removesCopies(21, 30), "earlier": removesCopies(-9, 0)},
	},
	{
		name: "skipped after the start", rule: "routed", play: both(binds(fromPast, 0), routes()), why: shiftedClock, cause: shifts(3*time.Second, -9, -8),
		misses: misses{"too little": shifts(time.Second, -9, -8)},
	},
	{
		name: "second copy", rule: "routed once", play: routesFromStart(at(0), at(1)), why: salvagedCopy, cause: forks(shardB, 10, 15),
		misses: misses{"after the lag had ended": forks(shardB, 21, 30), "a power cut": loses(shardB, 10, 15), "a crash": strikes(Kills, 0, 30)},
	},
	{
		name: "copy of an unseen original", rule: "routed once", why: retention, cause: expires(at(1)), misses: misses{"nothing has expired": retains},
		play: both(binds(beforeLoad, -50), func(s *script) { s.destination().audit.copies[s.send(unknown).number] = []place{at(0)} }),
	},
	{
		name: "copy of a refused message", rule: "routed once", misses: misses{"retention": expires(at(1)), "a takeover": forks(shardA, 0, 9)},
		play: both(binds(beforeLoad, -50), func(s *script) { s.destination().audit.copies[s.send(refused).number] = []place{at(0)} }),
	},
	{name: "copy against the filter", rule: "routed once", play: both(routesFromStart(at(0)), func(s *script) { s.first().tag = "c" })},
	{
		name: "copy from before the start", rule: "routed once", play: both(binds(fromNow, 8), routes(at(0))), why: shiftedClock, cause: shifts(4*time.Second, 0, 1),
		misses: misses{"too little": shifts(time.Second, 0, 1)},
	},
	{
		name: "overtaking copy", rule: "routed in order", play: both(routesFromStart(at(1)), routes(at(0))), why: announcedLoss, cause: forks(shardB, 10, 15),
		misses: misses{"later": forks(shardB, 21, 30), "a resize": resizesDestination(0)},
	},
	{
		name: "copies in two queues", rule: "routed in order", play: both(routesFromStart(at(0)), routes(place{shardB, 0, 0})), why: changedQueues, cause: resizesDestination(9),
		misses: misses{"later": resizesDestination(21), "the source's queues": func(s *script) { happens(event{kind: operation, traits: MovesKeys, topic: s.topic}, 0, 9)(s) }},
	},
	{name: "copy that passes a barrier", rule: "routed in order", play: withinAResize},
}

func TestTwoReadingsOfOneCopyAreNoSecondCopy(t *testing.T) {
	once := anomaly{play: both(routesFromStart(), readsCopy(at(0)))}
	broken, _ := once.checkWith(readsCopy(at(0)))
	require.Empty(t, broken)
	broken, _ = once.checkWith(readsCopy(at(1)))
	require.Equal(t, []string{"routed once"}, broken)
}

func TestABindingThatStartsInThePastMayBringOlderMessagesLater(t *testing.T) {
	s := newScript(groupKind{}, "")
	both(routesFromStart(at(1)), routes(at(0)))(s)
	s.first().tag = "c"
	late := &binding{tags: []string{"b", "c"}, start: fromEarliest, made: &event{start: second(30), end: second(30)}}
	late.Name = "late"
	s.destination().bindings = append(s.destination().bindings, late)
	require.Empty(t, s.check().violations)
}
