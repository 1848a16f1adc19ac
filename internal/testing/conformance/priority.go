package conformance

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// startRanked starts with a stopped clock and a topic T of four priorities.
func (s suite) startRanked(t *testing.T, o options) (*rig, *client) {
	o.stopped = true
	r, c := s.start(t, o)
	r.makeWith("T", 4, "+message.type=PRIORITY")
	return r, c
}

// sendRanked sends a message for each digit, which is its body and its priority.
func (c *client) sendRanked(digits string) {
	for _, d := range digits {
		c.mustSend("T", 0, string(d), props(message.PropertyPriority, string(d), "TAGS", "A"))
	}
}

// popRanked pops n messages, one at a time, and joins their bodies.
func (c *client) popRanked(group string, n int, o ...popOption) string {
	var got []string
	for len(got) < n {
		got = append(got, bodiesOf(c.popSoon(group, "T", popAtMost(1), combine(o...)))...)
	}
	return strings.Join(got, "")
}

func (s suite) TestPopsTakeTheHighestPriorityFirst(t *testing.T) {
	r, c := s.startRanked(t, options{})
	c.sendRanked("01230129")
	require.Equal(t, "39221100", c.popRanked("Batches", 8, popAtMost(3)))
	require.Equal(t, "3922", c.popRanked("G", 4))
	c.sendRanked("3")
	require.Equal(t, "31100", c.popRanked("G", 5))
	r.configure(func(c *broker.Config) { c.PriorityAscending = false })
	require.Equal(t, "001122393", c.popRanked("Reversed", 9))
}

func (s suite) TestPriorityHoldsOnTheDiskAndBehindAFilter(t *testing.T) {
	r, c := s.startRanked(t, options{config: func(c *broker.Config) { c.MaxScan = 8 }})
	unwanted := make([]batchMember, 3000)
	c.stored("T", 3, batch(unwanted...), "", asBatch)
	c.sendRanked("32")
	require.Equal(t, "32", c.popRanked("Warm", 2, popTags("A")))
	c = r.restart()
	c.sendRanked("01")
	require.Equal(t, "3210", c.popRanked("Cold", 4, popTags("A")))
}

func (s suite) TestAGroupFromTheEndSkipsNothingOfALowPriority(t *testing.T) {
	_, c := s.startRanked(t, options{broker: func(o *broker.Options) { o.YoungBytes = -1 }})
	fromEnd := func(r *popping.Request) { r.FromEnd = true }
	c.sendRanked("3")
	require.Equal(t, "3", c.popRanked("G", 1, fromEnd))
	c.sendRanked("0001")
	require.Equal(t, []string{"1", "0", "0", "0"}, bodiesOf(c.popSoon("G", "T", fromEnd)))
}

func (s suite) TestThePriorityFactorLetsLowPrioritiesThrough(t *testing.T) {
	r, c := s.startRanked(t, options{})
	for _, queue := range []int{0, 3} {
		c.fill("T", queue, 200, strconv.Itoa(queue))
	}
	for factor, mixed := range map[string]bool{"0": true, "50": true, "100": false} {
		r.makeGroup(factor, func(g *entry.Group) { g.Attributes = map[string]string{"+priority.factor": factor} })
		require.Equal(t, mixed, strings.Contains(c.popRanked(factor, 200), "0"), factor) // fails once in 10^11 runs
	}
	g := entry.DefaultGroup("G")
	g.Attributes = map[string]string{"+priority.factor": "101"}
	requireRefused(t, r.admin().PutGroup(t.Context(), g), refusal.InvalidParameter, "priority.factor", "0 to 100")
}

func (s suite) TestSettingsSayWhereRetriesRank(t *testing.T) {
	for want, config := range map[string]func(*broker.Config){
		"0000013": nil,
		"0000031": func(c *broker.Config) { c.SeparateRetryQueues = true },
		"1300000": func(c *broker.Config) { c.PriorityRetryPercent = 100 },
	} {
		r, c := s.startRanked(t, options{config: config})
		for i, priority := range []string{"1", "3"} {
			c.sendRanked(priority)
			c.popRanked("G", 1, invisible(time.Duration(i+1)*time.Second))
		}
		r.pass(time.Second + time.Millisecond)
		r.pass(time.Second)
		c.sendRanked("00000")
		got := c.pop("G", "T")
		require.Equal(t, want, strings.Join(bodiesOf(got), ""))
		c.ack(got...)
		r.pass(time.Hour)
		require.Empty(t, c.pop("G", "T"))
	}
}
