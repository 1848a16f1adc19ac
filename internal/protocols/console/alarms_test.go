package console_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// lagBehind makes groups that have one message waiting, and waits for their no-consumer alarms.
func (b *browser) lagBehind(groups ...string) {
	b.act("alarms/rules/edit?kind=disk", "disabled", "true") // the machine's disk must not change the counts
	b.act("alarms/rules/edit?kind=slow-sync", "disabled", "true")
	b.act("alarms/rules/edit?kind=clock-step", "disabled", "true")
	b.act("alarms/rules/edit?kind=no-consumer", "for", "0")
	b.act("topics-new", "name", "orders", "queues", "1")
	b.act("messages/send", "topic", "orders", "body", "x")
	for _, group := range groups {
		b.act("groups-new", "name", group)
		b.act("groups/" + group + "/reset?topic=orders&to=earliest")
		b.await("alarms?state=firing", "No consumer · "+group)
	}
}

func TestFindingIsInTheReadersLanguage(t *testing.T) {
	b := start(t)
	b.lagBehind("billing")
	address := b.get("alarms").links("alarms/no-consumer-")[0]
	require.Contains(t, b.get(address).text(), "Group billing has no consumer and a lag of 1, most of it in topic orders")
	b.header.Set("Accept-Language", "zh-CN")
	require.Contains(t, b.get(address).text(), "消费组 billing 没有消费者，堆积了 1 条消息，主要在主题 orders")
}

func TestSilencedAlarmsAreNotCounted(t *testing.T) {
	b := start(t)
	b.lagBehind("billing", "shipping")
	require.Contains(t, b.get("").text(), "2 alarms need attention.")

	b.act("alarms/silences/new", "subject", "billing", "hours", "1")
	overview := b.get("")
	require.Contains(t, overview.text(), "1 alarm needs attention.")
	require.NotContains(t, overview.text(), "No consumer · billing")
	silenced := b.get(overview.links("silenced=true")[0]).text()
	require.Contains(t, silenced, "No consumer · billing")
	require.NotContains(t, silenced, "shipping")
	var page struct{ Items []struct{ Subject string } }
	b.api(http.MethodGet, "/alarms?state=firing&silenced=false", "", &page)
	require.Equal(t, []struct{ Subject string }{{"shipping"}}, page.Items)
	require.Equal(t, http.StatusUnprocessableEntity, b.get("alarms?silenced=perhaps").status)

	b.act("alarms/silences/new", "subject", "shipping", "hours", "1")
	require.Regexp(t, `No alarm needs attention\.\s+2 alarms are firing, but silenced\.`, b.get("").text())
}
