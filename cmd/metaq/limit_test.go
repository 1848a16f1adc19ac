package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/metaqtest"
)

// startAtFollower starts three nodes, and aims the commands at one that does not lead the first shard.
func startAtFollower(t *testing.T) (*live, *metaqtest.Cluster) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("sample-interval", "1s"))
	testcluster.WaitPreferredLeaders(t, c.Addr(), 3) // a new leader does not know the deliveries of the old one
	return &live{t: t, server: addressBesides(c, c.Leader("broker-a"))}, c
}

func addressBesides(c *metaqtest.Cluster, node *metaqtest.Node) string {
	return slices.DeleteFunc(c.Nodes(), func(n *metaqtest.Node) bool { return n == node })[0].Addr()
}

func TestLimitsAreSetAndShownThroughAFollower(t *testing.T) {
	l, _ := startAtFollower(t)
	l.ok("topic create clicks")
	l.ok("group create reports")
	l.says(exitUsage, "like", "limit set topic clicks --messages 0")
	l.says(exitUsage, "like", "limit set topic clicks --bytes 5parsecs")
	l.says(exitUsage, "a group has no limit.size", "limit set group reports --size 1KiB")
	l.says(exitFailed, "nobody", "limit set user nobody --messages 1")
	l.ok("limit set topic clicks --messages 90 --importance low")
	l.ok("limit set group reports --bytes 20MiB --disk-bytes 5MiB")
	require.Regexp(t, `group +reports +- +20MiB +- +- +5MiB\ntopic +clicks +90 +- +- +low +-\n`, l.ok("limit list"))

	l.ok("message send --topic clicks --body x --count 250 --in-flight 9 --quiet") // slowed, and not refused
	l.until("limit slowed topic clicks", "limit.messages")
	l.ok("limit remove topic clicks")
	require.NotContains(t, l.ok("limit list"), "clicks")

	l.says(exitUsage, "auto, 0, 1, 2, 3, 4", "limit pin 5")
	l.ok("limit pin 2")
	_, table, note := metaq("limit", "degradation", "-s", l.server)
	require.NotEqual(t, strings.Contains(table, "true"), strings.Contains(note, "the step is now set to 2"), table+note)
	l.until("limit degradation", "true")
	l.ok("limit pin auto")
}

func TestTheLimitOfAUserSlowsNobodyElse(t *testing.T) {
	l, _ := startAtFollower(t)
	l.ok("topic create orders")
	admin := l.signIn("admin", l.ok("access enable"))
	secrets := map[string]string{}
	for _, name := range []string{"crawler", "shop"} {
		secrets[name] = strings.TrimSpace(l.ok("access user add " + name + " --role service --pub orders" + admin))
	}
	l.ok("limit set user crawler --bytes 3" + admin)
	c, err := client.New(l.server, client.WithCredentials("crawler", secrets["crawler"]), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	for sent := 0; err == nil; sent++ { // in each shard, one message passes as debt
		require.Less(t, sent, 100)
		_, err = p.Send(t.Context(), &client.Message{Topic: "orders", Body: make([]byte, 1000)})
	}
	require.ErrorIs(t, err, client.ErrBusy)
	require.ErrorContains(t, err, "user crawler is over its limit")
	require.NoError(t, l.sendAs("shop", secrets["shop"], "orders"))
	require.Contains(t, l.ok("definitions export"+admin), "bytes: 3")
	l.until("limit slowed user"+admin, "crawler")

	l.ok("limit remove user crawler" + admin)
	require.NoError(t, l.sendAs("crawler", secrets["crawler"], "orders"))
}

func TestABreakerHoldsAGroupAcrossAChangeOfLeader(t *testing.T) {
	const messages = 360
	l, c := startAtFollower(t)
	c.CreateTopic("orders", 1) // each shard has it before the first message
	l.ok("group create billing --retry-max 1 --attribute breaker.mode=hold")
	l.ok(fmt.Sprint("message send --topic orders --body x --quiet --timeout 1m --count ", messages))
	var mended atomic.Bool
	var consumed sync.Map
	quiet, err := client.New(c.Addr(), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	defer quiet.Close()
	_, err = quiet.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		if !mended.Load() {
			return errors.New("the database is down")
		}
		consumed.Store(d.ID(), true)
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	allHeld := func() bool {
		var b limiting.GroupBreaker
		return l.request("GET /groups/billing/breaker", &b) == nil && len(b.Shards) == 3 &&
			!slices.ContainsFunc(b.Shards, func(s sample.Breaker) bool { return s.State != sample.BreakerOpen || s.Probes == 0 })
	}
	require.Eventually(t, func() bool { return strings.Count(l.ok("breaker history billing"), "tripped") == 3 }, time.Minute, 50*time.Millisecond)
	l.until("breaker list", "billing")
	l.ok(fmt.Sprint("message send --topic orders --body x --quiet --timeout 1m --count ", messages))
	require.Eventually(t, allHeld, time.Minute, 50*time.Millisecond, "the first probe fails")
	leader := c.Leader("broker-a")
	l.server = addressBesides(c, leader)
	leader.Kill()
	require.Eventually(t, allHeld, time.Minute, 50*time.Millisecond)

	mended.Store(true)
	l.ok("breaker open billing")
	require.Contains(t, l.ok("breaker list"), "kept open")
	l.ok("breaker close billing")
	require.Regexp(t, `(?s)closed.*opened.*tripped`, l.ok("breaker history billing"))
	require.Eventually(t, func() bool {
		c.Advance(5 * time.Second)
		n := 0
		consumed.Range(func(_, _ any) bool { n++; return true })
		return n == 2*messages
	}, 2*time.Minute, 200*time.Millisecond)
	require.Empty(t, c.Messages("%DLQ%billing"))
}
