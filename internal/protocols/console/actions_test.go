package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/metaqtest"
)

func TestGroupIsMovedOnlyAsConfirmed(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.act("groups-new", "name", "billing")
	for range 3 {
		b.act("messages/send", "topic", "orders", "body", "x")
	}
	b.act("groups/billing/reset?topic=orders&to=earliest")
	require.Contains(t, b.get("groups/billing/reset?topic=orders&to=latest").text(), "Skipped 3")
	b.await("groups?show=behind", "billing 3")
	require.Contains(t, b.get("groups/billing").text(), "Start one.")
	require.Eventually(t, func() bool {
		var s history.Series
		b.api(http.MethodGet, "/history/group-lag?subject=billing", "", &s)
		return len(s.Values) > 0 && s.Values[len(s.Values)-1] == 3
	}, time.Minute, 10*time.Millisecond)

	const skip = "groups/billing/skip?topic=orders&shard=broker-a&queue=0&offset="
	require.Contains(t, b.act(skip+"0").text(), "Lag 2")
	for _, stale := range []string{"0", "2"} {
		require.Equal(t, http.StatusConflict, b.post(skip+stale).status)
	}
	require.Contains(t, b.act("groups/billing/edit", "consume", "false").text(), "switched off")
	require.Contains(t, b.act("groups/billing/delete", "confirm", "billing").text(), "metaq group create")
}

func TestCopyOfADelayedMessageComesAtOnce(t *testing.T) {
	b := start(t)
	parked := b.act("messages/send", "topic", "orders", "body", "a\r\nb", "tag", "paid", "keys", "k1 k2", "properties", "colour=red", "delay", "3600")
	require.Contains(t, parked.text(), "Held back until its time")
	require.Equal(t, http.StatusUnprocessableEntity, b.post(parked.address+"/resend").status)
	b.server.Advance(2 * time.Hour)
	b.act(b.await("messages?topic=orders", "k1 k2").links("messages/broker-a")[0] + "/resend")
	both := b.server.Messages("orders")
	require.Len(t, both, 2)
	require.NotEqual(t, both[0].ID, both[1].ID)
	for _, m := range both {
		require.Equal(t, []string{"a\nb", "paid", "k1 k2", "red"}, []string{string(m.Body), m.Tag, m.Keys, m.Properties["colour"]})
	}
}

func TestEveryNodeServesTheConsole(t *testing.T) {
	c := metaqtest.StartCluster(t, metaqtest.Setting("sample-interval", "100ms"), metaqtest.Setting("shards", "3"))
	c.CreateTopic("orders", 1)
	for _, shard := range c.Shards() {
		b := (&browser{TB: t, addr: c.Leader(shard).Addr()}).another()
		require.Eventually(t, func() bool { // the lead may be moving
			return b.do(http.MethodPost, "/api/v1/topics/orders/messages?shard="+shard, "text/plain", "x").status < 300
		}, time.Minute, 10*time.Millisecond)
		b.await(b.await("messages?topic=orders", shard+" / 0").links("messages/" + shard)[0], "Stored in its queue")
	}
	gone := c.Nodes()[0]
	gone.Stop()
	(&browser{TB: t, addr: c.Nodes()[1].Addr()}).another().await("", "These nodes did not answer: .*"+gone.Addr())
}

func TestMemberThatHasGoneStillHasAPage(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders")
	c := b.client()
	b.consume(c, "billing", "orders", "", func(*client.Delivery) error { return nil })
	address := b.get("groups/billing").links("clients/consumer")[0]
	require.NoError(t, c.Close())
	require.Equal(t, http.StatusOK, b.await(address, "no member .* is connected.*Next step").status)
}

func TestEmptyPagesOfferACommand(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "a|b")
	b.act("groups-new", "name", "c|d")
	for address, commands := range map[string]string{
		"topics/a|b":       `metaq offset reset --group 'trial' --topic 'a\.b'`,
		"groups/c|d":       `metaq offset reset --group 'c\.d'.*metaq group members 'c\.d'`,
		"dead-letters/c|d": `metaq group update 'c\.d'`,
	} {
		require.Regexp(t, commands, b.get(address).text())
	}
}

func TestTheOverviewLeavesOutWhatWasDeletedSinceTheSample(t *testing.T) {
	b := start(t, metaqtest.Setting("sample-interval", "2s"))
	b.act("messages/send", "topic", "orders", "body", "x")
	b.act("groups-new", "name", "billing")
	b.act("groups/billing/reset?topic=orders&to=earliest")
	b.await("", "Oldest waiting billing")
	b.act("groups/billing/delete", "confirm", "billing")
	require.Empty(t, b.get("").links("groups/billing"))
	b.act("topics/orders/delete", "confirm", "orders")
	require.Empty(t, b.get("topics?show=system").links("topics/orders"))
}

func TestAResetSaysItsZoneAndWarnsOfTheFuture(t *testing.T) {
	b := start(t)
	b.act("messages/send", "topic", "orders", "body", "x")
	b.act("groups-new", "name", "billing")
	dryRun := func(when time.Time) string {
		return b.get("groups/billing/reset?topic=orders&to=" + url.QueryEscape(when.Format(time.DateTime))).text()
	}
	require.Regexp(t, `read in the server's zone, UTC.*This time is in the future.*skips all waiting messages.*in 8 h`, dryRun(time.Now().Add(8*time.Hour)))
	require.NotContains(t, dryRun(time.Now().Add(-time.Minute)), "future")
}

func TestStorageListsTheServersTopicsLast(t *testing.T) {
	b := start(t)
	b.act("messages/send", "topic", "orders", "body", "x")
	b.act("messages/send", "topic", "orders", "body", strings.Repeat("large", 10_000), "delay", "3600")
	b.await("storage", "Oldest archived message orders .* System topic")
}

func TestSettingsHaveAPage(t *testing.T) {
	b := start(t)
	require.Contains(t, b.get("").links("settings"), "settings")
	require.Equal(t, "settings?q=max-delay", b.act("settings/max-delay/edit", "value", "48h").address)
	require.Regexp(t, `max-delay .*Changed by.*1–25 of`, b.get("settings").text())
}
