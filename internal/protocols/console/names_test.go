package console_test

import (
	"errors"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// meantStored matches the places at which a page shows a stored name on purpose: its own sentence, raw properties and the JSON of a change.
var meantStored = regexp.MustCompile(`use the stored name \S+|(RETRY_TOPIC|REAL_TOPIC|ORIGIN_GROUP) \S+|\{"\S+`)

func TestFormsTakeNamesWithDotsAndPagesShowThem(t *testing.T) {
	b := start(t)
	b.becomeAdministrator()
	require.Equal(t, "topics/shop.clicks", b.act("topics-new", "name", "shop.clicks", "queues", "1").address)
	require.Equal(t, "groups/my.app", b.act("groups-new", "name", "my.app").address)
	b.act("groups-new", "name", "my.app 2")
	b.act("groups/my.app 2/reset?topic=shop.clicks&to=earliest")
	b.consume(b.client(), "my|app", "shop|clicks", "", func(*client.Delivery) error { return client.DeadLetter(errors.New("no")) })
	for _, delay := range []string{"0", "3600"} {
		b.act("messages/send", "topic", "shop.clicks", "body", "x", "delay", delay)
	}
	require.Len(t, b.server.Messages("shop|clicks"), 1)
	b.act("applications/adopt", "kind", "topic", "name", "shop.clicks", "owner", "root", "purpose", "x", "rate", "1")
	b.act("limits/set?kind=topic&subject=shop.clicks", "limit.messages", "500")
	b.act("keys/service", "name", "web")
	b.act("keys/rules/set", "user", "web", "resource", "Topic:shop.clicks", "actions", "pub")
	b.act("alarms/rules/edit", "kind", "lag-age", "subject", "my.app 2", "threshold", "0", "for", "0")
	b.act("alarms/silences/new", "subject", "my.*", "hours", "1")
	b.await("alarms?subject=my.app+2&silenced=true", "Messages wait too long · my.app 2")
	b.await("alarms", "New dead letters · my.app")

	for address, shows := range map[string]string{
		"topics/shop.clicks": `shop.clicks RocketMQ's clients use the stored name shop\|clicks\.`, "topics/shop%7Cclicks": "shop.clicks RocketMQ's",
		"groups/my.app%202": `my.app 2 RocketMQ's clients use the stored name my\|app%202\.`, "search?q=p.cl": "Name shop.clicks", "search?q=my.app+2": "Name my.app 2",
		"topics?q=shop.": "Owner shop.clicks", "groups?q=my.": "Owner my.app", "dead-letters?q=my.": "Dismissed my.app", "clients?group=my.app": `my.app .*shop.clicks \(\*\)`,
		"dead-letters/my.app?topic=shop.clicks": "New shop.clicks", "delayed?topic=shop.clicks": "shop.clicks", "suggestions/topics?q=shop.": `\["shop.clicks"\]`,
		"changes?name=shop.clicks": "Create shop.clicks", "changes?kind=group&name=my.app": "Create my.app", "applications/topic/shop.clicks": "shop.clicks Topic",
		"keys/rules?q=shop.&user=web&action=Pub&topic=shop.clicks": "web Topic:shop.clicks.*Topic:shop.clicks Pub Allowed",
	} {
		require.Regexp(t, shows, b.get(address).text(), address)
	}
	for route, address := range b.crawl("", "messages?topic=shop.clicks", "topics?show=system") {
		if a := b.get(address); a.header.Get("Content-Disposition") == "" {
			require.NotRegexp(t, `shop\|clicks|my\|`, meantStored.ReplaceAllString(a.text(), ""), route)
		}
	}
	require.Contains(t, b.get(b.get("keys/rules").links("rules/set?")[0]).html, `value="Pub"`, "the form has found the rule")
	b.act("topics/shop.clicks/delete", "confirm", "shop.clicks")
}

func TestAMissingNameLeadsToTheNearest(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "shop.clicks")
	b.act("groups-new", "name", "my.app")
	for address, want := range map[string]string{
		"topics/shop.clcks": "topics/shop.clicks", "groups/myapp/reset": "groups/my.app", "dead-letters/my.ap": "dead-letters/my.app",
		"messages?topic=shop-click": "messages?topic=shop.clicks", "search?q=shop.clcks": "topics/shop.clicks", "search?q=MyApp": "groups/my.app",
	} {
		a := b.get(address)
		require.Contains(t, a.text(), "Did you mean", address)
		require.Contains(t, a.links(""), want, address)
	}
	a := b.get("topics/payments")
	require.Equal(t, http.StatusNotFound, a.status)
	require.NotContains(t, a.text(), "Did you mean")
}

func TestARecordOfKafkaIsReadable(t *testing.T) {
	data := t.TempDir() // removed after the node has stopped
	node := testcluster.NewNode(t)
	node.Start(t.Context(), testcluster.Config{Kafka: true, Settings: map[string]string{
		"data": data, "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async",
	}})
	node.WaitOpen()
	b := (&browser{TB: t, addr: node.Addr()}).another()
	b.act("topics-new", "name", "shop.clicks", "queues", "3")
	conn, err := kafkatest.Dial(node.KafkaAddr())
	require.NoError(t, err)
	defer conn.Close()
	_, err = kafkatest.Do[*kmsg.MetadataResponse](conn, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("shop.clicks")}}})
	require.NoError(t, err)
	record := kmsg.Record{Key: []byte("John Smith"), Value: []byte("x"), Headers: []kmsg.Header{
		{Key: "hop", Value: []byte("first")}, {Key: "hop", Value: []byte("last")}, {Key: "bin", Value: []byte{0, 0xff}}, {Key: "none"},
	}}
	_, err = kafkatest.Do[*kmsg.ProduceResponse](conn, kafkatest.Produce("shop.clicks", 2, kafkatest.Batch{Records: []kmsg.Record{record, record}}.Bytes()))
	require.NoError(t, err)

	text := b.get(b.await("messages?topic=shop.clicks", "John Smith").links("messages/broker-a")[0]).text()
	require.Regexp(t, `Topic shop.clicks Queue broker-a / 2 Kafka partition 2 .*bin 00 ff Binary, in hex hop first hop last none \(null\)`, text)
	require.NotContains(t, text, "METAQ_HEADER")
	require.Regexp(t, "John Smith x .*John Smith x", b.get("search?q=John+Smith").text())
}
