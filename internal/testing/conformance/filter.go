package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Filters by tag, exactly: a hash that two tags share lets nothing wrong through.
func (s suite) TestAPullIsFilteredByTag(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	for _, tag := range []string{"Aa", "BB", "", "标签", "c", "Aa"} {
		c.mustSend("T", 0, "["+tag+"]", props("TAGS", tag))
	}
	for _, test := range []struct {
		expression string
		want       []string
	}{
		{"*", []string{"[Aa]", "[BB]", "[]", "[标签]", "[c]", "[Aa]"}},
		{"", []string{"[Aa]", "[BB]", "[]", "[标签]", "[c]", "[Aa]"}},
		{"Aa", []string{"[Aa]", "[Aa]"}}, // BB has the same hash
		{" BB || c||", []string{"[BB]", "[c]"}},
		{"标签", []string{"[标签]"}},
	} {
		a := c.pull("G", "T", 0, 0, byTags(test.expression))
		requirePulled(t, a, pulling.Found, 6, 0, 6)
		require.Equal(t, test.want, bodies(a.records), test.expression)
	}
	requirePulled(t, c.pull("G", "T", 0, 4, byTags("BB")), pulling.NoMatchedMessage, 6, 0, 6)
}

// C109: SQL92 works without a switch: what matches comes, and nothing else.
func (s suite) TestC109APullIsFilteredBySQL(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	for i, p := range []string{
		props("color", "red", "price", "10"), props("color", "red", "price", "3"), props("color", "blue", "price", "10"),
		props("color", "red", "price", "abc"), props("color", "red"), "", props("price", "11", "color", "red", "TAGS", "TagA"),
	} {
		c.mustSend("T", 0, fmt.Sprint(i), p)
	}
	const condition = "color = 'red' AND price > 3"
	c.beat("c1", consumer("G", sqlSubscription("T", condition, 5)))
	for _, fields := range []pullOption{asSQLMember(5), bySQL(condition)} {
		a := c.pull("G", "T", 0, 0, fields)
		requirePulled(t, a, pulling.Found, 7, 0, 7)
		require.Equal(t, []string{"0", "6"}, bodies(a.records))
		requirePulled(t, c.pull("G", "T", 0, 1, fields, atMost(1)), pulling.Found, 7, 0, 7)
		a = c.pull("G", "T", 0, 0, fields, atMost(1))
		require.Equal(t, []string{"0"}, bodies(a.records))
		require.Equal(t, int64(6), a.next(), "where the next that matches is")
		requirePulled(t, c.pull("G", "T", 0, 7, fields), pulling.OffsetOverflowOne, 7, 0, 7)
	}
	requirePulled(t, c.pull("G", "T", 0, 0, bySQL("nothing IS NOT NULL")), pulling.NoMatchedMessage, 7, 0, 7)
	requirePulled(t, c.pull("G", "T", 0, 0, bySQL("TAGS = 'TagA'")), pulling.Found, 7, 0, 7)
}

// C108: a bad expression is refused with the position of the error, in each of the three ways in which it may arrive.
func (s suite) TestC108ABadConditionIsRefusedWithThePlace(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "x", props("a", "1"))
	for condition, where := range map[string]string{
		"a BETWEEN AND": "line 1, column 11: unexpected AND", "a/b/c = 'x'": "line 1, column 2: ", "a LIKE 'x'": "line 1, column 3: ",
		"": "line 1, column 1: the expression is empty", "*": "line 1, column 1: ",
		strings.Repeat("a = 1 OR ", 300) + "a = 2": "more than 1000 operators",
	} {
		requireRefused(t, r.b.Clients.CheckExpression("SQL92", condition), refusal.BadExpression, where)
		requireRefused(t, c.pull("G", "T", 0, 0, bySQL(condition)).err, refusal.BadExpression, "parse the consumer's subscription failed", where)
	}
	c.beat("c1", consumer("G", sqlSubscription("T", "a >", 5), subscription("U", "*", 5)))
	requireRefused(t, c.pull("G", "T", 0, 0, asSQLMember(5)).err, refusal.NoFilter, "line 1, column 4: ")
	r.makeTopic("U", 1)
	requireStatus(t, c.pull("G", "U", 0, 0, asMember(5)), pulling.NoMessageInQueue) // other topics are not disturbed

}

// C112: properties of all kinds of values.
func (s suite) TestC112PropertiesAreComparedByWhatTheyStandBeside(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	for _, price := range []string{"10", "3", "abc", ""} {
		c.mustSend("T", 0, "["+price+"]", props("color", "red2", "price", price, "vip", "TRUE", "rate", "2.5", "name", "it's 日本語"))
	}
	const name = "name CONTAINS 'it''s' AND name ENDSWITH '語'"
	want := map[string][]string{
		name: {"[10]", "[3]", "[abc]", "[]"},
		"(color in ('red1','red2','red4') and price>3)":   {"[10]"},
		"price BETWEEN 3 AND 10":                          {"[10]", "[3]"},
		"price <> '3'":                                    {"[10]", "[abc]"},
		"price IS NULL":                                   {"[]"},
		"NOT (price > 5)":                                 {"[3]"},
		"price > 5 OR price = 'abc'":                      {"[10]"},
		"vip = TRUE AND rate > 2.0 AND price IS NOT NULL": {"[10]", "[3]", "[abc]"},
	}
	for _, nothing := range []string{"rate > 2", "UNIQ_KEY IS NOT NULL AND TAGS IS NULL AND vip = 1"} {
		want[nothing] = nil
	}
	for condition, want := range want {
		a := c.pull("G", "T", 0, 0, bySQL(condition))
		require.NoError(t, a.err)
		require.Equal(t, want, bodies(a.records), condition)
	}
}

// C043: only what matches wakes who waits, and that at once.
func (s suite) TestC043APullBySQLWaitsForWhatItWants(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	producer := r.client()
	c.beat("c1", consumer("G", sqlSubscription("T", "n > 2 AND n < 5", 5)))
	fields := asSQLMember(5)
	waits := c.pullLater("G", "T", 0, 0, fields)
	r.untilWaiting(1)
	for i := range 3 {
		producer.mustSend("T", 0, "no", props("n", fmt.Sprint(i)))
	}
	require.Empty(t, waits)
	producer.mustSend("T", 0, "yes", props("n", "3"))
	a := wait(t, waits)
	requirePulled(t, a, pulling.Found, 4, 0, 4)
	require.Equal(t, []string{"yes"}, bodies(a.records))
	r.requirePassedOver(c, fields, func() { producer.mustSend("T", 0, "no", "") })
}

// sendMany puts messages into a queue, hundreds at a time; properties says what each has.
func (c *client) sendMany(topic string, n int, body string, properties func(i int) string) {
	c.t.Helper()
	for from := 0; from < n; from += 500 {
		var members []batchMember
		for i := from; i < min(from+500, n); i++ {
			members = append(members, batchMember{0, body, properties(i)})
		}
		c.mustSend(topic, 0, batch(members...), "", asBatch)
	}
}

// More arrives at once than a waiting pull may look at: what it wants, at the end, is not left lying.
func (s suite) TestAWaitingPullGoesOnWhereItsBudgetEnded(t *testing.T) {
	for _, fields := range []pullOption{bySQL("n = 399"), byTags("Tag399")} {
		r, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxScan = 100 }})
		r.makeGroup("G", nil)
		at, end := int64(0), time.Now().Add(patience)
		waits := c.pullLater("G", "T", 0, at, fields)
		r.untilWaiting(1)
		r.client().sendMany("T", 400, "x", func(i int) string { return props("n", fmt.Sprint(i), "TAGS", fmt.Sprint("Tag", i)) })
		for {
			a := wait(t, waits)
			next := a.next()
			require.Greater(t, next, at)
			at = next
			if a.Status == pulling.Found {
				require.Equal(t, int64(399), int64(a.records[0].QueueOffset))
				break
			}
			requireStatus(t, a, pulling.NoMatchedMessage)
			require.True(t, time.Now().Before(end))
			waits = c.pullLater("G", "T", 0, at, fields)
		}
		require.Equal(t, int64(400), at)
	}
}

// The budget of a scan: entries and bytes; each pull gets further.
func (s suite) TestAScanBySQLIsBounded(t *testing.T) {
	r, c := s.start(t, options{config: func(c *broker.Config) { c.MaxScan, c.MaxScanBytes = 200, 64<<10 }})
	r.makeTopic("Small", 1)
	r.makeTopic("Large", 1)
	c.sendMany("Small", 1000, "x", func(i int) string { return props("n", fmt.Sprint(i)) })
	for i := range 10 {
		c.mustSend("Large", 0, strings.Repeat("x", 40<<10), props("n", fmt.Sprint(i)))
	}
	walk := func(topic, condition string, n int64) (steps []int64, found int) {
		for at := int64(0); at < n; {
			a := c.pull("G", topic, 0, at, bySQL(condition))
			requireStatus(t, a, pulling.Found, pulling.NoMatchedMessage)
			next := a.next()
			require.Greater(t, next, at)
			found += len(a.records)
			steps = append(steps, next-at)
			at = next
		}
		return steps, found
	}
	steps, found := walk("Small", "n = 998", 1000)
	require.Equal(t, 1, found)
	require.Less(t, steps[0], int64(64), "a record counts more than its bytes")
	require.Greater(t, steps[0], int64(8))
	steps, found = walk("Large", "n >= 8", 10)
	require.Equal(t, 2, found)
	require.Equal(t, int64(2), steps[0])
	r.configure(func(c *broker.Config) { c.MaxScanBytes = 1 })
	steps, found = walk("Large", "n >= 8", 10)
	require.Equal(t, 2, found)
	require.Equal(t, slices.Repeat([]int64{1}, 10), steps, "one in any case")
	r.configure(func(c *broker.Config) { c.MaxScanBytes = 64 << 20 })
	steps, found = walk("Small", "n = 998", 1000)
	require.Equal(t, 1, found)
	require.Equal(t, int64(200), steps[0])
}

// One wanted among 100,000: the consumer gets it in many short scans, between which sends are served.
func (s suite) TestARareConditionStarvesNobody(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeTopic("Other", 1)
	const n = 100_000
	c.sendMany("T", n, strings.Repeat("x", 100), func(i int) string { return props("n", fmt.Sprint(i), "color", "red") })
	var consumers []<-chan int
	for range 4 {
		rare := r.client()
		consumers = append(consumers, later(rare, func() (pulls int) {
			for a := (pulled{}); a.err == nil && len(a.records) == 0; pulls++ {
				a = rare.pull("G", "T", 0, a.next(), bySQL(fmt.Sprint("n = ", n-1)))
			}
			return pulls
		}))
	}
	for _, found := range consumers {
		for done := false; !done; done = len(found) > 0 {
			c.mustSend("Other", 0, "x", "")
		}
		pulls := <-found
		require.True(t, pulls >= n/800 && pulls <= n/200+1, "found with pull %d", pulls)
	}
}

// What is not in memory is filtered like what is.
func (s suite) TestAColdPullBySQLIsAnsweredLikeAHotOne(t *testing.T) {
	r, c := s.start(t, options{queues: 1, broker: coldIndex, config: func(c *broker.Config) { c.MaxScan = 100 }})
	const n = 1000
	var want []string
	for i := range n {
		if i%2 == 0 && i > 500 {
			want = append(want, fmt.Sprint(i))
		}
	}
	for from := 0; from < n; from += 10 {
		var members []batchMember
		for i := from; i < from+10; i++ {
			members = append(members, batchMember{0, fmt.Sprint(i), props("n", fmt.Sprint(i), "even", fmt.Sprint(i%2 == 0))})
		}
		c.mustSend("T", 0, batch(members...), "", asBatch)
	}
	r.untilCold(c, "T")
	before := r.b.Stats.ColdPulls.Load()
	for _, each := range []int{1 << 10, 32, 7} {
		var got []string
		for at := int64(0); at < n; {
			a := c.pull("G", "T", 0, at, bySQL("even = TRUE AND n > 500"), atMost(each))
			requireStatus(t, a, pulling.Found, pulling.NoMatchedMessage)
			next := a.next()
			require.Greater(t, next, at)
			require.LessOrEqual(t, len(a.records), each)
			got = append(got, bodies(a.records)...)
			at = next
		}
		require.Equal(t, want, got)
	}
	require.Greater(t, r.b.Stats.ColdPulls.Load(), before)
}

// A record leaves the memory before a checkpoint has stored its index entry.
func (s suite) TestAPopFiltersRecordsThatOnlyTheDiskHas(t *testing.T) {
	r, c := s.start(t, options{
		queues: 1, broker: func(o *broker.Options) { o.Shard.FS = uncachedFS{o.Shard.FS} },
		shard: func(o *shard.Options) { o.RingBytes, o.CheckpointBytes, o.CheckpointInterval = 1<<20, 1<<30, time.Hour },
	})
	r.makeTopic("Filler", 1)
	c.mustSend("T", 0, "wanted", props("TAGS", "a"))
	for range 64 {
		c.mustSend("Filler", 0, strings.Repeat("x", 32<<10), "")
	}
	require.Equal(t, []string{"wanted"}, bodiesOf(c.pop("G", "T", popTags("a"))))
}

// quirk 1: a pull that overtakes the heartbeat of a changed condition neither gets what is not wanted nor passes anything over: it waits for the heartbeat.
func (s suite) TestAPullBySQLThatOvertakesItsHeartbeatWaitsForIt(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	for i := range 4 {
		c.mustSend("T", 0, fmt.Sprint(i), props("n", fmt.Sprint(i)))
	}
	for version, old := range []clients.Subscription{sqlSubscription("T", "n < 2", 10), subscription("T", "*", 20), sqlSubscription("T", "n ><", 30)} {
		base := int64(10 * (version + 1))
		c.beat("c1", consumer("G", old))
		requirePulled(t, c.pull("G", "T", 0, 0, asSQLMember(base+1)), pulling.OffsetOverflowOne, 0, 0, 4)
		waits := c.pullLater("G", "T", 0, 0, asSQLMember(base+1))
		r.untilWaiting(1)
		require.Empty(t, waits)
		c.beat("c1", consumer("G", sqlSubscription("T", "n >= 2", base+1)))
		a := wait(t, waits)
		requirePulled(t, a, pulling.Found, 4, 0, 4)
		require.Equal(t, []string{"2", "3"}, bodies(a.records))

		waits = c.pullLater("G", "T", 0, 0, asSQLMember(base+2))
		r.untilWaiting(1)
		c.beat("c1", consumer("G", sqlSubscription("T", "n >", base+2)))
		requireRefused(t, wait(t, waits).err, refusal.NoFilter) // it is told that the new one is wrong

		waits = c.pullLater("G", "T", 0, 0, asSQLMember(base+3), waitFor(100*time.Millisecond))
		requirePulled(t, wait(t, waits), pulling.OffsetOverflowOne, 0, 0, 4)
		require.Zero(t, r.b.Info().Waiting)
	}
}

// A subscription that changes while a pull waits applies to the messages that arrive afterwards.
func (s suite) TestAWaitingPullFollowsAChangedSubscription(t *testing.T) {
	r, c := s.start(t, options{})
	producer := r.client()
	for topic, subs := range map[string][2]clients.Subscription{
		"T": {sqlSubscription("T", "n = 1", 5), sqlSubscription("T", "n = 2", 6)}, "U": {subscription("U", "Tag1", 5), subscription("U", "Tag2", 6)},
		"V": {subscription("V", "Tag1", 5), sqlSubscription("V", "n = 2", 6)}, "W": {sqlSubscription("W", "n = 1", 5), subscription("W", "*", 6)},
	} {
		r.makeTopic(topic, 1)
		c.beat("c1", consumer("G", subs[0]))
		f := combine(asMember(5), byTags(""), filterType(subs[0].Type))
		waits := c.pullLater("G", topic, 0, 0, f)
		r.untilWaiting(1)
		c.beat("c1", consumer("G", subs[1]))
		require.Empty(t, waits)
		producer.mustSend(topic, 0, "two", props("n", "2", "TAGS", "Tag2"))
		a := wait(t, waits)
		requirePulled(t, a, pulling.Found, 1, 0, 1)
		require.Equal(t, []string{"two"}, bodies(a.records), topic)
		waits = c.pullLater("G", topic, 0, 1, asMember(6), filterType(subs[1].Type))
		r.untilWaiting(1)
		c.beat("c1", consumer("G", subscription("X", "*", 7)))
		requireRefused(t, wait(t, waits).err, refusal.NotSubscribed) // it subscribes the topic no more
	}
}

// C040: each member is served by its own condition.
func (s suite) TestC040EachMemberIsServedByItsOwnCondition(t *testing.T) {
	r, one := s.start(t, options{queues: 1})
	two := r.client()
	for i := range 4 {
		one.mustSend("T", 0, fmt.Sprint(i), props("n", fmt.Sprint(i)))
	}
	one.beat("c1", consumer("G", sqlSubscription("T", "n < 2", 5)))
	two.beat("c2", consumer("G", sqlSubscription("T", "n >= 2", 5)))
	one.beat("c1", consumer("G", sqlSubscription("T", "n < 2", 5)))
	require.Equal(t, []string{"0", "1"}, bodies(one.pull("G", "T", 0, 0, asSQLMember(5)).records))
	require.Equal(t, []string{"2", "3"}, bodies(two.pull("G", "T", 0, 0, asSQLMember(5)).records))
}

// A group with two tags gets exactly what has one of them, each once, while its clients come and go.
func (s suite) TestC103TwoTagsOverRestartsOfTheClient(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	var want []string
	for i := range 300 {
		tag := []string{"TagA", "TagB", "TagC"}[i%3]
		c.mustSend("T", 0, fmt.Sprint(i), props("TAGS", tag))
		if tag != "TagC" {
			want = append(want, fmt.Sprint(i))
		}
	}
	var got []string
	next := int64(0)
	for round := 0; next < 300; round++ {
		member := r.client()
		member.beat(fmt.Sprint("c", round), consumer("G", subscription("T", "TagA || TagB", int64(round))))
		for range 3 {
			a := member.pull("G", "T", 0, next, asMember(int64(round)), committing(next), atMost(17))
			got = append(got, bodies(a.records)...)
			next = a.next()
		}
		member.commit("G", "T", 0, next)
		member.close()
	}
	require.Equal(t, want, got)
}
