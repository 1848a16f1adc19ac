package conformance

import (
	"fmt"
	"math/rand/v2"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// halfProps are the properties of a half message of group PG, as Java's producer sends them.
func halfProps(key string, more ...string) string {
	return props(append([]string{"KEYS", "k", "TRAN_MSG", "true", "UNIQ_KEY", key, "WAIT", "true", "PGROUP", "PG", "TAGS", "TagA"}, more...)...)
}

// quickChecks has producers asked at once, and soon again.
func quickChecks(c *broker.Config) {
	quickLevels(c)
	c.TransactionTimeout, c.TransactionInterval = time.Millisecond, 10*time.Millisecond
}

// transaction is the open transaction with a position.
func (r *rig) transaction(at message.Position) transactions.Transaction {
	r.t.Helper()
	list := r.admin().Transactions(at-1, "", 1).Transactions
	require.Len(r.t, list, 1)
	require.Equal(r.t, at, list[0].Position)
	return list[0]
}

// The properties are those of vectors java-tx/3 and java-tx/12.
func (s suite) TestATransactionIsCommitted(t *testing.T) {
	r, c := s.start(t, options{queues: 4})
	waits := r.client().pullLater("G", "T", 3, 0)
	h := c.stored("T", 3, "commit me", halfProps("K"), sysFlag(4|0x301), userFlag(5))
	require.EqualValues(t, 3, h.Queue, "the one that was asked for")
	require.Zero(t, h.Offset, "that of the half message")
	require.Equal(t, "K", string(h.Key))
	require.Empty(t, c.read("T", 3, 0), "nobody sees it")

	own := map[string]string{
		"CLUSTER": "DefaultCluster", "KEYS": "k", "MSG_REGION": "DefaultRegion", "PGROUP": "PG", "TAGS": "TagA", "TRACE_ON": "true",
		"TRAN_MSG": "true", "UNIQ_KEY": "K", "WAIT": "true", "__transactionId__": "K",
	}
	parked := c.read("RMQ_SYS_TRANS_HALF_TOPIC", 0, 0)[0]
	require.Equal(t, int32(0x301), parked.SysFlag, "the transaction bits are cleared")
	withDestination := properties(parked)
	require.Equal(t, "T", withDestination["REAL_TOPIC"])
	require.Equal(t, "3", withDestination["REAL_QID"])
	require.Equal(t, parked.Position, h.Positions[0])

	end := c.end(h, entry.Commit)
	require.NoError(t, end)
	got := wait(t, waits).records[0]
	require.Equal(t, own, properties(got))
	require.Equal(t, "commit me", string(got.Body))
	require.Equal(t, int32(0x301|8), got.SysFlag)
	require.Equal(t, int64(h.Positions[0]), got.PreparedOffset)
	require.Equal(t, int32(5), got.Flag)
	require.Equal(t, int64(1700000000000), got.BornTime)
	require.Equal(t, parked.BornHost, got.BornHost)
	require.Equal(t, StoreHost, got.StoreHost)
	found := c.pull("G", "T", 3, 0, byTags("TagA"))
	require.Equal(t, []string{"commit me"}, bodies(found.records), "found by its tag")
	require.Zero(t, r.b.Gauges().Transactions)
}

// Rollback, unknown.
func (s suite) TestATransactionIsRolledBackOrUndecided(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	a, b, d := c.half("T", 0, "a", "A"), c.half("T", 0, "b", "B"), c.half("T", 0, "d", "D")
	c.mustEnd(a, entry.Rollback)
	c.mustEnd(b, 0)
	c.mustEnd(d, entry.Commit)
	require.Equal(t, []string{"d"}, bodies(c.read("T", 0, 0)))
	require.Equal(t, 1, r.b.Gauges().Transactions)
	require.Equal(t, b.Positions[0], r.transaction(b.Positions[0]).Position)
	c.mustEnd(b, entry.Commit)
	require.Equal(t, []string{"d", "b"}, bodies(c.read("T", 0, 0)))
	require.Equal(t, []string{"d", "b"}, bodies(c.read("T", 0, 0)), "each once")
}

// C303: commit, commit, rollback, commit gives one message. C100: it is there with the answer to the first commit, however that came.
func (s suite) TestC100C303TheFirstDecisionCounts(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	h, back := c.half("T", 0, "once", "K"), c.half("T", 0, "never", "L")
	for range 2 {
		c.mustEnd(h, entry.Commit)
		require.Equal(t, []string{"once"}, bodies(c.read("T", 0, 0)), "at once")
		requireRefused(t, c.end(h, entry.Rollback), refusal.IllegalOperation, "was committed at")
		c.mustEnd(back, entry.Rollback)
		requireRefused(t, c.end(back, entry.Commit), refusal.IllegalOperation)
		c = r.restart()
	}
	c.mustEnd(h, entry.Commit)
	require.Equal(t, []string{"once"}, bodies(c.read("T", 0, 0)))
}

// What does not fit is refused, and the transaction stays open.
func (s suite) TestDecisionsThatDoNotFitAreRefused(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "ordinary", "")
	h := c.half("T", 0, "x", "K")
	for _, group := range []string{"OTHER", ""} {
		requireRefused(t, c.end(h, entry.Commit, func(r *transactions.EndRequest) { r.Group = group }), refusal.NoTransaction, "The producer group wrong")
	}
	otherOffset := func(r *transactions.EndRequest) { r.Offset++ }
	requireRefused(t, c.end(h, entry.Commit, otherOffset), refusal.NoTransaction, "The transaction state table offset wrong")
	for _, at := range []message.Position{h.Positions[0] + 1, -1, c.read("T", 0, 0)[0].Position} {
		requireRefused(t, c.end(h, entry.Commit, func(r *transactions.EndRequest) { r.Half = at }), refusal.NoTransaction, "Find prepared transaction message failed")
	}
	require.Equal(t, 1, r.b.Gauges().Transactions)
	c.mustEnd(h, entry.Commit)
	requireRefused(t, c.end(h, entry.Commit, otherOffset), refusal.NoTransaction) // a repeat has to fit too
	require.Equal(t, []string{"ordinary", "x"}, bodies(c.read("T", 0, 0)))
}

// After the immunity that the message names only the answer to a check decides.
func (s suite) TestLateDecisionsNeedACheck(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	none := c.half("T", 0, "none", "A", "CHECK_IMMUNITY_TIME_IN_SECONDS", "0")
	long := c.half("T", 0, "long", "B", "CHECK_IMMUNITY_TIME_IN_SECONDS", "600")
	odd := c.half("T", 0, "odd", "C", "CHECK_IMMUNITY_TIME_IN_SECONDS", "soon")
	eventually(t, func() bool { return time.Now().UnixMilli() > r.transaction(none.Positions[0]).Stored }, "the clock goes on")
	requireRefused(t, c.end(none, entry.Commit), refusal.IllegalOperation, "CHECK_IMMUNITY_TIME_IN_SECONDS")
	require.NoError(t, c.end(none, entry.Commit, answering))
	c.mustEnd(long, entry.Commit)
	c.mustEnd(odd, entry.Commit)
	require.Equal(t, []string{"none", "long", "odd"}, bodies(c.read("T", 0, 0)))
}

// What is no half message, or none that could ever be decided, is refused.
func (s suite) TestHalfMessagesThatCannotBeAreRefused(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.MaxTimer = time.Hour }})
	send := func(properties string, change sendOption) sent {
		return c.send("T", 0, "x", properties, change)
	}
	requireRefused(t, send(props("TRAN_MSG", "true"), sysFlag(4)).err, refusal.MessageIllegal, "PGROUP")
	requireRefused(t, send(halfProps("K", "TIMER_DELIVER_MS", "x"), nil).err, refusal.MessageIllegal)
	requireRefused(t, send(halfProps("K", "TIMER_DELAY_SEC", "7200"), nil).err, refusal.MessageIllegal)
	requireRefused(t, send(halfProps("K", "DELAY", "x"), nil).err, refusal.MessageIllegal)
	requireRefused(t, c.send("Missing", 0, "", halfProps("K"), template("None")).err, refusal.TopicNotFound)
	r.configure(func(c *broker.Config) { c.RejectTransactions = true })
	requireRefused(t, send(halfProps("K"), sysFlag(4)).err, refusal.NoPermission, "rejectTransactionMessage")
	// A retried message that was part of one is not half any more.
	r.makeGroup("G", nil)
	again := send(halfProps("K", "DELAY", "1"), retried(1))
	require.NoError(t, again.err)
	require.Zero(t, r.b.Gauges().Transactions)
	r.pass(time.Second)
	c.await("T", 0, 0)
}

// Open transactions take memory, so their number is limited. Deciding a transaction frees a slot.
func (s suite) TestTheNumberOfOpenTransactionsIsLimited(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxTransactions = 2 }})
	send := func() sent {
		return c.send("T", 0, "x", halfProps("K"))
	}
	first := send()
	require.NoError(t, first.err)
	require.NoError(t, send().err)
	a := send()
	requireRefused(t, a.err, refusal.Busy)
	require.EqualError(t, a.err, "[OVERLOAD]system busy: 2 transactions are open, the limit is 2 (max-transactions)")
	c.mustEnd(first, entry.Rollback)
	require.NoError(t, send().err)
}

// Checks and a delay add properties: what was accepted can be committed all the same.
func (s suite) TestTheLargestHalfMessageCanBeCommitted(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: quickChecks})
	size := sort.Search(message.MaxProperties, func(n int) bool {
		got := c.send("T", 0, "", halfProps("K", "DELAY", "1", "big", strings.Repeat("x", n+1)))
		if got.err == nil {
			c.mustEnd(got, entry.Rollback)
			return false
		}
		requireRefused(t, got.err, refusal.MessageIllegal)
		return true
	})
	require.Positive(t, size)
	h := c.half("T", 0, "x", "K", "DELAY", "1", "big", strings.Repeat("x", size))
	c.produce("c", "PG")
	for range 3 {
		wait(t, c.checks)
	}
	c.mustEnd(h, entry.Commit)
	require.Len(t, properties(c.await("T", 0, 0))["big"], size)
}

// C097: delays count from the commit; half messages in batches are refused.
func (s suite) TestC097ADelayBeginsWithTheCommit(t *testing.T) {
	r, c := s.start(t, options{queues: 2, config: quickLevels})
	at := strconv.FormatInt(time.Now().Add(150*time.Millisecond).UnixMilli(), 10)
	level := c.half("T", 1, "level", "A", "DELAY", "3", "TIMER_DELAY_SEC", "3600")
	timed := c.half("T", 0, "timed", "B", "TIMER_DELIVER_MS", at)
	require.Empty(t, c.read("SCHEDULE_TOPIC_XXXX", 2, 0))
	require.Zero(t, r.b.Info().Timers)
	committed := time.Now().UnixMilli()
	c.mustEnd(level, entry.Commit)
	c.mustEnd(timed, entry.Commit)
	parked := c.read("SCHEDULE_TOPIC_XXXX", 2, 0)
	require.Len(t, parked, 1)
	got := c.await("T", 1, 0)
	require.GreaterOrEqual(t, got.StoreTime, committed+30, "never early")
	p := properties(got)
	require.Equal(t, "3", p["DELAY"])
	require.Equal(t, "k", p["KEYS"])
	require.NotContains(t, p, "TIMER_DELAY_SEC")
	require.Equal(t, int64(level.Positions[0]), got.PreparedOffset)
	require.Equal(t, int32(8), got.SysFlag)
	got = c.await("T", 0, 0)
	require.GreaterOrEqual(t, strconv.FormatInt(got.StoreTime, 10), at)
	require.Zero(t, r.b.Gauges().Transactions)

	requireRefused(t, c.send("T", 0, batch(batchMember{0, "a", ""}, batchMember{0, "b", halfProps("K")}), "", asBatch).err, refusal.MessageIllegal, "message 2 of the batch is a half message")
	requireRefused(t, c.send("T", 0, batch(batchMember{0, "a", ""}), halfProps("K"), asBatch).err, refusal.MessageIllegal)
	require.Len(t, c.read("T", 0, 0), 1, "a batch is taken whole or not at all")
}

// A commit whose topic is gone is refused, also if another topic has taken its name.
func (s suite) TestACommitNeverEntersTheSuccessorOfItsTopic(t *testing.T) {
	r, c := s.start(t, options{queues: 4})
	h := c.half("T", 3, "x", "K")
	r.deleteTopic("T")
	requireRefused(t, c.end(h, entry.Commit), refusal.TopicNotFound)
	r.makeTopic("T", 4)
	c = r.restart()
	requireRefused(t, c.end(h, entry.Commit), refusal.TopicNotFound)
	require.Equal(t, 1, r.b.Gauges().Transactions)
	c.mustEnd(h, entry.Rollback)

	h = c.half("T", 3, "y", "L")
	r.makeTopic("T", 2)
	c.mustEnd(h, entry.Commit)
	require.Equal(t, []string{"y"}, bodies(c.read("T", 1, 0)), "with fewer queues it goes into one that is there")
}

// Producers are asked on after a restart, from where it was.
func (s suite) TestChecksSurviveARestart(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickChecks})
	c.produce("c", "PG")
	h := c.half("T", 0, "x", "K")
	wait(t, c.checks)
	wait(t, c.checks)
	for range 2 {
		before := r.transaction(h.Positions[0]).Checks
		c = r.restart()
		require.GreaterOrEqual(t, r.transaction(h.Positions[0]).Checks, before)
		c.produce("c", "PG")
		n, err := strconv.Atoi(properties(shown(t, wait(t, c.checks)))["TRANSACTION_CHECK_TIMES"])
		require.NoError(t, err)
		require.Greater(t, int32(n), before)
	}
	require.NoError(t, c.end(h, entry.Commit, answering))
	require.Equal(t, []string{"x"}, bodies(c.read("T", 0, 0)))
}

// What is older than messages are kept is given up, also when nobody was ever asked.
func (s suite) TestWhatIsTooOldIsGivenUp(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	h := c.half("T", 0, "x", "K")
	r.configure(func(c *broker.Config) { c.RetentionTime = time.Millisecond })
	stale := c.await("TRANS_CHECK_MAX_TIME_TOPIC", 0, 0)
	require.Equal(t, "x", string(stale.Body))
	require.NotContains(t, properties(stale), "TRANSACTION_CHECK_TIMES")
	requireRefused(t, c.end(h, entry.Commit), refusal.IllegalOperation)
}

// Several clients decide the same half messages against each other: the outcome is one, and all
// who are told that their decision counts are told the same. A restart changes nothing.
func (s suite) TestContradictingDecisionsRace(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	const halves, deciders = 200, 6
	var all []sent
	for i := range halves {
		all = append(all, c.half("T", 0, strconv.Itoa(i), fmt.Sprint("K", i)))
	}
	begin := make(chan struct{})
	var decided [halves][deciders]entry.Decision
	var answers [halves][deciders]<-chan error
	for d := range deciders {
		one, rng := r.client(), rand.New(rand.NewPCG(uint64(d), 9))
		for i, h := range all {
			decided[i][d] = []entry.Decision{entry.Commit, entry.Rollback}[rng.IntN(2)]
			answers[i][d] = later(one, func() error { <-begin; return one.end(h, decided[i][d]) })
		}
	}
	close(begin)
	var want []string
	for i := range halves {
		said := map[entry.Decision]bool{}
		for d, answer := range answers[i] {
			if err := wait(t, answer); err != nil {
				requireRefused(t, err, refusal.IllegalOperation)
			} else {
				said[decided[i][d]] = true
			}
		}
		require.Len(t, said, 1, "half message %d: some were told that it is committed, others that it is not", i)
		if said[entry.Commit] {
			want = append(want, strconv.Itoa(i))
		}
	}
	c = r.restart()
	var got []string
	for len(got) < len(want) {
		got = append(got, bodies(c.read("T", 0, int64(len(got))))...)
	}
	require.Empty(t, c.read("T", 0, int64(len(got))))
	require.ElementsMatch(t, want, got)
	require.Zero(t, r.b.Gauges().Transactions)
}
