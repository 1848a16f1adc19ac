package torture

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An anomaly breaks one rule, unless the history also has its documented cause. A near miss of that cause excuses nothing.
type anomaly struct {
	name, rule string
	kind       groupKind
	feature    string
	play       act
	why        excuse // none if the cause keeps the promise
	cause      act
	misses     misses
}

type misses map[string]act

var anomalies = slices.Concat(storageAnomalies, removalAnomalies, deliveryAnomalies, repeatAnomalies, orderAnomalies, kafkaAnomalies, toolAnomalies, shapeAnomalies, routingAnomalies, queueAnomalies)

func (a anomaly) checkWith(further act) (brokenRules []string, _ Coverage) {
	s := newScript(a.kind, a.feature)
	both(a.play, further)(s)
	c := s.check()
	for _, v := range c.violations {
		brokenRules = append(brokenRules, v.rule)
	}
	return slices.Compact(brokenRules), c.Coverage
}

func TestTheCheckerFindsEachAnomalyUnlessItHasACause(t *testing.T) {
	for _, a := range anomalies {
		t.Run(a.name, func(t *testing.T) {
			broken, _ := a.checkWith(func(*script) {})
			require.Equal(t, []string{a.rule}, broken)
			for name, miss := range a.misses {
				broken, _ := a.checkWith(miss)
				require.Contains(t, broken, a.rule, name)
			}
			if a.cause == nil {
				return
			}
			broken, coverage := a.checkWith(a.cause)
			require.Empty(t, broken)
			if a.why != noExcuse {
				require.NotEmpty(t, a.misses)
				require.Positive(t, coverage[a.rule][a.why].Anomalous, "%v", coverage[a.rule])
			}
		})
	}
}

// sentences are the words of the manual that allow each excuse.
var sentences = map[excuse]string{
	announcedLoss:  "[may be lost](replicas.md#after-a-power-cut)",
	salvagedCopy:   "A send that was under way when the standby was cut off may be stored twice",
	retention:      "deletes old messages that nobody waits for",
	removedShard:   "deletes its messages once all groups have consumed them",
	lostSpool:      "Such a message is only on that node's disk",
	repeatedSend:   "The producer repeats that send | The message may be stored twice",
	lateRequest:    "that has timed out may still take effect",
	shiftedClock:   "as measured by the leader's clock",
	powerCut:       "the server loses power just after",
	lostDelivery:   "counts as an attempt even if its answer does not reach",
	replay:         "repeat messages on purpose",
	changedMembers: "The consumer crashes, the group rebalances",
	changedLeader:  "the leader changes before the offset is committed",
	changedQueues:  "When that number changes, keys move to other queues",
	otherFilter:    "a message that several filters select may come once for each of them",
	startingNode:   "has just started keeps its old access rules",
}

// routingSentences extend excuses to the copies of bindings.
var routingSentences = []string{"give a destination two copies. A takeover with a salvage may do so too"}

func TestEachExcuseHasASentenceAndANearMiss(t *testing.T) {
	manual := strings.Join(strings.Fields(string(must(os.ReadFile("../../docs/operations/guarantees.md")))), " ")
	declared := regexp.MustCompile(`excuse = "(.+)"`).FindAllSubmatch(must(os.ReadFile("excuse.go")), -1)
	require.Len(t, declared, len(sentences))
	for _, sentence := range routingSentences {
		require.Contains(t, manual, sentence)
	}
	for why, sentence := range sentences {
		require.Contains(t, manual, sentence, "the guarantees do not allow the excuse %q", why)
		require.True(t, slices.ContainsFunc(anomalies, func(a anomaly) bool { return a.why == why }), "no anomaly tests the excuse %q", why)
	}
}

func TestACaseIsExcusedAlsoIfItsResultIsRight(t *testing.T) {
	s := newScript(groupKind{}, "")
	s.consume(s.stored())
	rebalances(10)(s)
	s.clock += time.Minute
	s.consume(s.stored())
	require.Equal(t, map[excuse]Cases{changedMembers: {All: 1}, noExcuse: {All: 1}}, s.check().Coverage["duplicate"])
}

// The numbers are those of a poisoned message in a run of one hour with takeovers and resends.
func TestAMessageWithManyFailedHandlingsIsChecked(t *testing.T) {
	const failures, successes = 36_000, 500
	s := newScript(groupKind{}, "")
	m := s.stored()
	s.fail(m, failures)
	s.consume(slices.Repeat([]*message{m}, successes)...)
	for i := range 10 {
		forks(shardA, 10_000*i, 10_000*i+2000)(s)
	}
	c := s.check()
	require.Empty(t, c.violations)
	require.Equal(t, successes-1, c.Coverage["duplicate"][salvagedCopy].Anomalous+c.Coverage["duplicate"][announcedLoss].Anomalous)
}

func TestASeriesFallsShortIfARuleIsExcusedTooOftenOrNeverApplies(t *testing.T) {
	c := Coverage{}
	for rule, limit := range maxExcused {
		c.count(rule, noExcuse, Cases{All: 100})
		c.excuseAny(rule, retention, limit)
	}
	require.Empty(t, c.Shortfalls())
	c.excuseAny("drain", retention, 1)
	delete(c, "lease")
	require.Equal(t, []string{`the rule "drain" was excused for 1.0 % of 100 cases, and the limit is 0 %`, `the rule "lease" never applied`}, c.Shortfalls())
	require.Regexp(t, `drain +100 +99 +1.0 % +retention 1 \(0\)`, c.String())
}

func TestThePageStatesEachLimit(t *testing.T) {
	page := must(os.ReadFile("README.md"))
	for rule, limit := range maxExcused {
		require.True(t, must(regexp.Match(fmt.Sprintf(`(?m)^\| %s \| [\d,]+ \| [\d.]+ %% \| %d %% \|`, rule, limit), page)), rule)
	}
}

func TestALossReachesNoFurtherBackThanASyncBeforeItsFault(t *testing.T) {
	s := newScript(groupKind{}, "")
	s.add(&event{kind: disaster, traits: LosesData, start: second(0), end: forever})
	strikes(CutsPower|LosesData, 5, 9)(s)
	e := &event{end: second(30)}
	s.boundLoss(e, second(-60), second(10))
	require.Equal(t, []time.Duration{second(4), second(10) + timeResolution}, []time.Duration{e.start, e.end})
}

func TestAViolationShowsOnlyTheEventsThatMatter(t *testing.T) {
	s := newScript(groupKind{}, "")
	s.record(fault, nil, succeeded).actor = "an earlier crash"
	s.clock += time.Minute
	s.consume(s.stored())
	s.record(fault, nil, succeeded).actor = "a partition"
	s.consume(s.send(refused))
	text := s.explain(s.check().violations[0])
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
	require.True(t, s.check().violations[0].pending)
	s.group.audited = s.clock
	require.False(t, s.check().violations[0].pending)
}

func TestALossUnderRetentionNamesTheMessageThatWasNeverDelivered(t *testing.T) {
	s := newScript(groupKind{}, "")
	retains(s)
	lost := s.send(succeeded)
	s.consume(s.send(succeeded))
	s.topic.starts = []place{at(1)}
	violations := s.check().violations
	require.Len(t, violations, 1)
	require.Same(t, lost, violations[0].messages[0])
}
