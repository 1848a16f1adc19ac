package console_test

import (
	"context"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// form is an action's form as a browser has it.
type form struct {
	*browser
	address string
	values  url.Values
}

func (b *browser) formOf(a answer) form {
	forms := mainForms.FindAllString(a.html, -1)
	require.NotEmpty(b, forms, a.text())
	return form{b, a.address, (&presser{browser: b}).fill(a, forms[len(forms)-1])}
}

func (f form) submit(pairs ...string) answer {
	for i := 0; i < len(pairs); i += 2 {
		f.values.Set(pairs[i], pairs[i+1])
	}
	return f.do(http.MethodPost, "/console/"+f.address, "application/x-www-form-urlencoded", f.values.Encode())
}

func TestAnEditKeepsWhatSomebodyElseHasChanged(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders")
	edit := b.formOf(b.get("topics/orders/edit"))
	b.api(http.MethodPatch, "/topics/orders", `{"queues":12,"attributes":{"retention.time":"48h"}}`, nil)
	refused := edit.submit("attribute.limit.messages", "5")
	require.Equal(t, http.StatusConflict, refused.status)
	require.Regexp(t, `retention.time Not set → 48h .* write_queues 8 → 12`, refused.text())
	require.Regexp(t, `Write queues 12 .*limit.messages 5 retention.time 48h`, b.formOf(refused).submit().text())
}

func TestAFormFromBeforeARestartIsConfirmedAgain(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders")
	send := b.formOf(b.get("messages/send?topic=orders"))
	send.submit("body", "x")
	b.server.Restart()
	b.http.CloseIdleConnections()
	require.Contains(t, send.submit().text(), "This form is too old")
	require.Len(t, b.server.Messages("orders"), 1)
}

func TestAResetGoesWhereItsDryRunSaid(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.act("groups-new", "name", "billing")
	b.act("groups/billing/reset?topic=orders&to=earliest")
	for _, to := range []string{"latest", "1m"} {
		dry := b.get("groups/billing/reset?topic=orders&to=" + to)
		b.act("messages/send", "topic", "orders", "body", "x")
		b.server.Advance(2 * time.Minute)
		require.Equal(t, http.StatusOK, b.formOf(dry).submit().status)
		b.server.WaitLag("billing", "orders", 1)
	}
}

func TestAnAbortSparesTheNextTransaction(t *testing.T) {
	b := startWithKafka(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.openKafkaTransaction("job", "orders")
	abort := b.formOf(b.get("kafka-transactions/abort?id=job"))
	b.api(http.MethodPost, "/kafka-transactions/abort", `{"transactional_id":"job"}`, nil)
	<-time.After(2 * time.Millisecond) // transactions differ by their time
	b.openKafkaTransaction("job", "orders")
	require.Contains(t, abort.submit().text(), "This transaction has ended.")
	require.Contains(t, b.get("transactions").text(), "Undecided")
}

func TestAnEditedRuleReplacesTheOldOne(t *testing.T) {
	b := start(t)
	b.becomeAdministrator()
	b.act("keys/service", "name", "shop")
	b.act("keys/rules/set", "user", "shop", "resource", "Topic:old", "actions", "pub", "policy", "Custom", "decision", "Allow")
	rules := b.formOf(b.get(b.get("keys/rules").links("rules/set?")[0])).submit("resource", "Topic:new").text()
	require.Contains(t, rules, "Topic:new")
	require.NotContains(t, rules, "Topic:old")
}

func TestASendDoesNotBringBackAnApprovedTopic(t *testing.T) {
	b := start(t)
	apply := func() {
		b.api(http.MethodPost, "/applications", `{"kind":"topic","name":"orders","owner":"shop","purpose":"x","rate":1,"retention_hours":48}`, nil)
	}
	apply()
	b.act("topics/orders/delete", "confirm", "orders")
	require.Contains(t, b.post("messages/send", "topic", "orders", "body", "x").text(), "Apply for it again")
	apply()
	require.Contains(t, b.get("topics/orders").text(), "retention.time 48h")
}

func TestAShorterRetentionIsCountedFirst(t *testing.T) {
	b := start(t)
	b.act("messages/send", "topic", "orders", "body", "x")
	b.server.Advance(2 * time.Hour)
	refused := b.formOf(b.get("settings/retention-time/edit")).submit("value", "1h")
	require.Contains(t, refused.text(), "This deletes about 1 messages in 1 topics. Somebody waits for 0 of them.")
	require.Equal(t, http.StatusOK, b.formOf(refused).submit("discard", "true").status)
}

// abandonTransactions has the server give up two transactions of a topic. Later ones are not checked.
func (b *browser) abandonTransactions(topic string) {
	b.api(http.MethodPatch, "/settings", `{"transaction-timeout":"1s","transaction-check-interval":"1s","transaction-check-max":"1"}`, nil)
	b.act("topics-new", "name", topic, "queues", "1")
	p, err := b.client().Producer(client.ProducerGroup("forgetful"), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Undecided }))
	require.NoError(b, err)
	for _, key := range []string{"first", markup} {
		go p.SendInTransaction(b.Context(), &client.Message{Topic: topic, Keys: []string{key}, Body: []byte("x")}, func(context.Context, string) error { return b.hang(nil) })
	}
	b.await("alarms", "Abandoned transactions · broker-a Firing · Critical 2 ")
	b.api(http.MethodPatch, "/settings", `{"transaction-timeout":"1h","transaction-check-interval":"1h"}`, nil)
}

func TestAbandonedTransactionsAreResumedOrDismissed(t *testing.T) {
	b := start(t)
	b.abandonTransactions("orders")
	page := b.get("transactions")
	require.Regexp(t, "Abandoned transactions .* orders forgetful", page.text())
	b.act(page.links("/dismiss")[1])
	require.Equal(t, http.StatusNotFound, b.post(page.links("/dismiss")[1]).status)
	b.await("alarms", "Abandoned transactions · broker-a Firing · Critical 1 ")
	require.NotContains(t, b.act(page.links("/resume")[0]).text(), "Abandoned transactions")
	b.await("alarms?state=resolved", "Abandoned transactions · broker-a")
}

func TestAHeldGroupIsShownAsHeld(t *testing.T) {
	b := start(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.act("groups-new", "name", "billing")
	b.act("groups/billing/reset?topic=orders&to=earliest")
	b.act("groups/billing/hold")
	b.act("alarms/rules/edit", "kind", "group-held", "threshold", "0", "for", "0")
	message := b.act("messages/send", "topic", "orders", "body", "x").address
	for _, page := range []string{"", "groups", "topics/orders", message} {
		b.await(page, "billing.* Delivery held")
	}
	b.await("alarms", "Group is held · billing")
}

func TestAKafkaProducerWithoutAKeyRefusesRequiredAuthentication(t *testing.T) {
	b := startWithKafka(t)
	b.act("topics-new", "name", "orders", "queues", "1")
	b.becomeAdministrator()
	conn, err := kafkatest.Dial(b.kafkaAddr)
	require.NoError(t, err)
	defer conn.Close()
	p := &kafkatest.Producer{TransactionalID: "job"}
	require.NoError(t, p.Init(conn))
	require.NoError(t, p.Send(conn, "orders", 0, "x"))
	require.Contains(t, b.formOf(b.get("settings/require-authentication/edit")).submit("value", "true").text(), "clients are connected from 127.0.0.1")
}
