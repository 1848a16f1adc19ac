package remotingdoor_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/txn"
)

// The default times of checks.
const (
	firstCheck    = 6 * time.Second
	checkInterval = 30 * time.Second
)

// bank is a broker whose clock stands still, and that asks three times.
type bank struct {
	*rig
	clock settableClock
}

func newBank(t *testing.T) *bank {
	k := &bank{}
	k.clock.set(1_800_000_000_000)
	k.rig = start(t, rigOptions{config: func(c *broker.Config) { c.TransactionChecks = 3 }, shard: func(o *shard.Options) { o.Now = k.clock.now }})
	k.client(t).makeTopic("T", 1)
	k.pass(time.Second)
	return k
}

func (k *bank) producer(id string) *client {
	c := k.client(k.t)
	c.produce(id, "PG")
	return c
}

// pass lets time pass, and says how many checks were sent.
func (k *bank) pass(d time.Duration) int64 {
	before := k.b.Stats.Checks.Load()
	k.clock.set(k.clock.now() + d.Milliseconds())
	require.NoError(k.t, k.b.ClockSet(k.t.Context()))
	return k.b.Stats.Checks.Load() - before
}

// asks sees that after exactly so long c alone is asked. It answers "unknown", and returns the properties that it was shown.
func (k *bank) asks(after time.Duration, c *client, h halfMessage) map[string]string {
	k.t.Helper()
	require.Zero(k.t, k.pass(after-time.Millisecond))
	require.Equal(k.t, int64(1), k.pass(time.Millisecond))
	check := wait(k.t, c.checks)
	require.Equal(k.t, h.position, number(k.t, check, "commitLogOffset"))
	c.ok(protocol.ReqEndTransaction, endFields(h, 0, ext{"fromTransactionCheck": true}), nil)
	return properties(records(k.t, check.Body)[0])
}

// cut breaks the connection of a producer, and waits until the broker knows.
func (k *bank) cut(c *client) {
	before := len(k.b.Clients.Producers("PG"))
	c.close()
	eventually(k.t, func() bool { return len(k.b.Clients.Producers("PG")) < before }, "the connection's end")
}

func TestTheSenderIsAskedEachIntervalUntilTheLimit(t *testing.T) {
	for name, id := range map[string]string{"with a heartbeat": "m", "without a heartbeat": "", "with the id of another": "a"} {
		t.Run(name, func(t *testing.T) {
			k := newBank(t)
			k.producer("a")
			k.producer("z")
			sender := k.client(t)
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

func TestTheSenderIsKnownWhenItComesBack(t *testing.T) {
	for name, how := range map[string]struct{ lateHeartbeat, restart bool }{
		"reconnect": {}, "restart": {restart: true}, "late heartbeat, reconnect": {lateHeartbeat: true}, "late heartbeat, restart": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			k := newBank(t)
			sender := k.client(t)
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
			sender.mustEnd(h, commitIt)
			require.NotContains(t, properties(sender.read("T", 0, 0)[0]), txn.PropertySender)
		})
	}
}

func TestUnknownFromOthersDecidesNothing(t *testing.T) {
	k := newBank(t)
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
	sender.mustEnd(h, commitIt)
	require.Equal(t, []string{"x"}, bodies(sender.read("T", 0, 0)))
}

func TestOthersDecideForASenderThatHasLeft(t *testing.T) {
	k := newBank(t)
	other, sender := k.producer("z"), k.producer("m")
	h := sender.half("T", 0, "x", "K")
	sender.ok(protocol.ReqUnregisterClient, ext{"clientID": "m", "producerGroup": "PG"}, nil)
	eventually(t, func() bool { return len(k.b.Clients.Producers("PG")) == 1 }, "it has left")
	k.asks(firstCheck, other, h)
	other.mustEnd(h, commitIt)
	require.Equal(t, []string{"x"}, bodies(other.read("T", 0, 0)))
}

func TestASenderWithoutHeartbeatOrAnswerIsGone(t *testing.T) {
	k := newBank(t)
	other, sender := k.producer("z"), k.client(t)
	h := sender.half("T", 0, "x", "K")
	k.pass(firstCheck)
	wait(t, sender.checks)
	k.asks(checkInterval, other, h)
}
