package conformance

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/txn"
)

// C092: only checks that were sent count; immunity is waited for. C094: nobody is asked about what is decided.
func (s suite) TestC092OnlyChecksThatAreSentCount(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickChecks})
	immune := c.half("T", 0, "immune", "A", "CHECK_IMMUNITY_TIME_IN_SECONDS", "600")
	decided := c.half("T", 0, "decided", "B")
	lonely := c.half("T", 0, "lonely", "C")
	p := r.client()
	other := p.stored("T", 0, "", halfProps("D", "PGROUP", "OTHER"))
	c.mustEnd(decided, entry.Commit)
	p.produce("p", "OTHER")
	for range 3 {
		require.Equal(t, "D", wait(t, p.checks).Key)
	}
	require.Zero(t, r.transaction(lonely.Positions[0]).Checks, "nobody of its group was there")
	require.GreaterOrEqual(t, r.transaction(other.Positions[0]).Checks, int32(3))
	c.produce("c", "PG")
	for range 3 {
		require.Equal(t, "C", wait(t, c.checks).Key)
	}
	require.Zero(t, r.transaction(immune.Positions[0]).Checks)
}

// C091: with an immunity of its own a half message is asked about when it is over, not forgotten.
func (s suite) TestC091WhatIsImmuneIsAskedLater(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: quickChecks})
	c.produce("c", "PG")
	h := c.half("T", 0, "x", "K", "CHECK_IMMUNITY_TIME_IN_SECONDS", "1")
	stored := r.transaction(h.Positions[0]).Stored
	check := wait(t, c.checks)
	require.GreaterOrEqual(t, time.Now().UnixMilli(), stored+1000)
	require.Equal(t, "K", check.Key)
	require.NoError(t, c.end(h, entry.Commit, answering))
}

// C094: whatever comes first decides, in any mixture of answers to checks, direct decisions and giving up; at most one copy.
func (s suite) TestC094LateDecisionsAreAnswered(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: func(c *broker.Config) {
		quickChecks(c)
		c.TransactionChecks = 2
	}})
	first, second := c.half("T", 0, "first", "A"), c.half("T", 0, "second", "B")
	require.NoError(t, c.end(first, entry.Commit, answering))
	c.mustEnd(first, entry.Commit) // (a)
	require.NoError(t, c.end(second, entry.Rollback, answering))
	requireRefused(t, c.end(second, entry.Commit), refusal.IllegalOperation) // (b)
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))

	third := c.half("T", 0, "third", "C")
	c.produce("c", "PG")
	stale := c.await("TRANS_CHECK_MAX_TIME_TOPIC", 0, 0) // (c)
	require.Len(t, c.checks, 2)
	p := properties(stale)
	require.Equal(t, []string{"T", "0", "C", "2", "k"}, []string{p["REAL_TOPIC"], p["REAL_QID"], p["UNIQ_KEY"], p["TRANSACTION_CHECK_TIMES"], p["KEYS"]})
	require.Equal(t, "third", string(stale.Body))
	for _, decision := range []entry.Decision{entry.Commit, entry.Rollback} {
		requireRefused(t, c.end(third, decision, answering), refusal.IllegalOperation, "was given up at", "TRANS_CHECK_MAX_TIME_TOPIC")
	}
	require.Equal(t, []string{"first"}, bodies(c.read("T", 0, 0)))
	require.Zero(t, r.b.Gauges().Transactions)
	require.Equal(t, int64(1), r.b.Stats.Ended[entry.GiveUp].Load())
}

// The default times of checks.
const (
	firstCheck    = 6 * time.Second
	checkInterval = 30 * time.Second
)

// bank is a broker whose clock stands still, and that asks three times.
type bank struct{ *rig }

func (s suite) newBank(t *testing.T) *bank {
	r, _ := s.start(t, options{queues: 1, stopped: true, config: func(c *broker.Config) { c.TransactionChecks = 3 }})
	k := &bank{r}
	k.pass(time.Second)
	return k
}

func (k *bank) producer(id string) *client {
	c := k.client()
	c.produce(id, "PG")
	return c
}

// pass lets time pass, and says how many checks were sent.
func (k *bank) pass(d time.Duration) int64 {
	before := k.b.Stats.Checks.Load()
	k.rig.pass(d)
	return k.b.Stats.Checks.Load() - before
}

// asks sees that after exactly so long c alone is asked. It answers "unknown", and returns the properties that it was shown.
func (k *bank) asks(after time.Duration, c *client, h sent) map[string]string {
	k.t.Helper()
	require.Zero(k.t, k.pass(after-time.Millisecond))
	require.Equal(k.t, int64(1), k.pass(time.Millisecond))
	check := wait(k.t, c.checks)
	require.Equal(k.t, h.Positions[0], check.Half)
	require.NoError(k.t, c.end(h, 0, answering))
	return properties(shown(k.t, check))
}

// cut breaks the connection of a producer, and waits until the broker knows.
func (k *bank) cut(c *client) {
	before := len(k.b.Clients.Producers("PG"))
	c.close()
	eventually(k.t, func() bool { return len(k.b.Clients.Producers("PG")) < before }, "the connection's end")
}

func (s suite) TestTheSenderIsAskedEachIntervalUntilTheLimit(t *testing.T) {
	for name, id := range map[string]string{"with a heartbeat": "m", "without a heartbeat": "", "with the id of another": "a"} {
		t.Run(name, func(t *testing.T) {
			k := s.newBank(t)
			k.producer("a")
			k.producer("z")
			sender := k.client()
			if id != "" {
				sender.produce(id, "PG")
			}
			h := sender.half("MadeByThisSend", 0, "x", "K")
			require.NotContains(t, k.asks(firstCheck, sender, h), txn.PropertySender)
			k.asks(checkInterval, sender, h)
			k.asks(checkInterval, sender, h)
			require.Zero(t, k.pass(checkInterval))
			require.Len(t, sender.read("TRANS_CHECK_MAX_TIME_TOPIC", 0, 0), 1)
		})
	}
}

func (s suite) TestTheSenderIsKnownWhenItComesBack(t *testing.T) {
	for name, how := range map[string]struct{ lateHeartbeat, restart bool }{
		"reconnect": {}, "restart": {restart: true}, "late heartbeat, reconnect": {lateHeartbeat: true}, "late heartbeat, restart": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			k := s.newBank(t)
			sender := k.client()
			if !how.lateHeartbeat {
				sender.produce("m", "PG")
			}
			h := sender.half("T", 0, "x", "K")
			sender.produce("m", "PG")
			k.pass(time.Second)
			if how.restart {
				k.restart()
			} else {
				k.cut(sender)
			}
			k.producer("a")
			require.Zero(t, k.pass(20*time.Second), "it is waited for")
			sender = k.producer("m")
			k.asks(time.Second, sender, h)
			k.asks(checkInterval, sender, h)
			sender.mustEnd(h, entry.Commit)
			require.NotContains(t, properties(sender.read("T", 0, 0)[0]), txn.PropertySender)
		})
	}
}

func (s suite) TestUnknownFromOthersDecidesNothing(t *testing.T) {
	k := s.newBank(t)
	others, sender := []*client{k.producer("a"), k.producer("z")}, k.producer("m")
	h := sender.half("T", 0, "x", "K")
	k.asks(firstCheck, sender, h)
	k.cut(sender)
	for i := range 6 {
		require.Equal(t, strconv.Itoa(i+2), k.asks(checkInterval, others[i%2], h)["TRANSACTION_CHECK_TIMES"])
	}
	k.restart()
	sender = k.producer("m")
	k.asks(checkInterval, sender, h)
	sender.mustEnd(h, entry.Commit)
	require.Equal(t, []string{"x"}, bodies(sender.read("T", 0, 0)))
}

func (s suite) TestOthersDecideForASenderThatHasLeft(t *testing.T) {
	k := s.newBank(t)
	other, sender := k.producer("z"), k.producer("m")
	h := sender.half("T", 0, "x", "K")
	sender.unregister("m", "PG", "")
	eventually(t, func() bool { return len(k.b.Clients.Producers("PG")) == 1 }, "it has left")
	k.asks(firstCheck, other, h)
	other.mustEnd(h, entry.Commit)
	require.Equal(t, []string{"x"}, bodies(other.read("T", 0, 0)))
}

func (s suite) TestASenderWithoutHeartbeatOrAnswerIsGone(t *testing.T) {
	k := s.newBank(t)
	other, sender := k.producer("z"), k.client()
	h := sender.half("T", 0, "x", "K")
	k.pass(firstCheck)
	wait(t, sender.checks)
	k.asks(checkInterval, other, h)
}
