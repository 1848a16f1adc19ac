package main

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
)

func TestDeadLettersAreListedDismissedAndSentOnce(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	consumer, err := l.client().Consumer("billing", func(context.Context, *client.Delivery) error { return client.DeadLetter(errors.New("a bug")) },
		client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	var ids []string
	for _, key := range []string{"k0", "k1", "k2", "k3"} {
		var sent []admin.Sent
		l.json("message send -t orders --body x -k "+key, &sent)
		ids = append(ids, sent[0].ID)
		l.until("message get -t %DLQ%billing", key)
	}
	require.NoError(t, consumer.Close())
	require.Regexp(t, `billing +4 +0 +0 `, l.ok("dead-letter list"))
	require.Regexp(t, ids[1]+` +new +GIVEN_UP +orders +1 +\S+@\S+ +k1 +x`, l.ok("dead-letter list -g billing"))
	require.Regexp(t, ids[1]+` +GIVEN_UP +orders`, l.ok("message get -t %DLQ%billing"))
	_, said := l.both("dead-letter list -g billing --limit 3")
	require.Contains(t, said, "only the first 3")

	require.Contains(t, l.ok("dead-letter dismiss -g billing --from earliest --dry-run"), ids[3])
	require.Contains(t, l.ok("dead-letter dismiss -g billing -y "+ids[0]), ids[0])
	require.Regexp(t, ids[1]+` +orders +%RETRY%billing\n$`, l.ok("dead-letter resend -g billing -y "+ids[1]))
	require.Contains(t, l.fails("dead-letter resend -g billing -y "+ids[1]), "is resent, not new")
	require.Contains(t, l.fails("dead-letter dismiss -g billing -y unknown"), "no dead letter with the id")
	for _, want := range []string{"2 dead letters sent", "0 dead letters sent"} {
		_, said = l.both("message resend -g billing --from earliest -y")
		require.Contains(t, said, want)
	}
	require.Equal(t, "x\nx\nx\n", l.ok("message get --raw -t %RETRY%billing"))
	require.JSONEq(t, "[]", l.ok("dead-letter list -o json"))
	var dismissed []deadletters.DeadLetter
	l.json("dead-letter list -g billing --state dismissed", &dismissed)
	require.Len(t, dismissed, 1)
	require.Contains(t, l.ok("dead-letter resend -g billing --state dismissed --from earliest --key k0 -y"), ids[0])
	require.Regexp(t, `billing +0 +4 +0 `, l.ok("dead-letter list --state all"))
	require.Contains(t, l.fails("message get -t %DLQ%calm"), "group calm has no dead letters")
}

func TestAKeyOfTheGroupResendsItsLettersOnce(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("message send -t orders --body x -k k0")
	for _, group := range []string{"billing", "other"} {
		consumer, err := l.client().Consumer(group, func(context.Context, *client.Delivery) error { return client.DeadLetter(errors.New("a bug")) },
			client.Subscribe("orders", ""), client.FromFirst())
		require.NoError(t, err)
		l.until("message get -t %DLQ%"+group, "k0")
		require.NoError(t, consumer.Close())
	}
	l.ok("message send -t %DLQ%billing --body no-topic")
	l.loginAsShop("Group:billing")

	require.Contains(t, succeeds(t, "", "dead-letter list -g billing"), "k0")
	fails(t, "1 of 2 dead letters cannot be sent", "", "message resend -g billing --from earliest -y")
	require.Contains(t, succeeds(t, "", "message resend -g billing --from earliest --key k0 -y"), "0 dead letters sent")
	require.Contains(t, succeeds(t, "", "dead-letter list -g billing --state resent"), "k0")
	succeeds(t, "", "dead-letter dismiss -g billing --from earliest -y")
	require.JSONEq(t, "[]", succeeds(t, "", "dead-letter list -g billing -o json"))

	found := succeeds(t, "", "message get --key k0")
	require.Contains(t, found, "%DLQ%billing")
	require.NotContains(t, found, "%DLQ%other")
	for _, line := range []string{"list -g other", "dismiss -g other --from earliest -y", "resend -g other --from earliest -y"} {
		fails(t, "shop", "", "dead-letter "+line)
	}
}

// loginAsShop makes later commands use the key of a service that may only consume a resource.
func (l *live) loginAsShop(resource string) {
	ownLoginFile(l.t)
	succeeds(l.t, l.ok("access init"), "login admin --context admin -s "+l.server)
	l.ok("access user add shop --role service")
	l.ok("access rule set shop " + resource + " --actions sub")
	succeeds(l.t, l.ok("access key create shop"), "login shop --key --context shop -s "+l.server)
}

func TestMessagesAreFoundWithoutATopicAndByText(t *testing.T) {
	l := startLive(t)
	var sent []admin.Sent
	l.json("message send -t orders -k k --body first", &sent)
	l.ok("message send -t payments -k k --body \xb6\xa9\xb5\xa5")
	l.ok("message send -t payments --body second")
	require.Equal(t, "first", l.ok("message get --raw "+sent[0].ID))
	require.Regexp(t, `orders +`+sent[0].ID+`.*first\npayments .*订单`, l.ok("message get --key k"))
	require.Equal(t, "\xb6\xa9\xb5\xa5", l.ok("message get --raw -t payments --contains 订单"))
	require.Contains(t, l.ok("message get -o json -t payments --contains 单"), `"body_gbk": "订单"`)
	require.Contains(t, l.fails("message get unknown"), "no message has the id")

	l.loginAsShop("Topic:payments")
	found := succeeds(t, "", "message get --key k")
	require.Contains(t, found, "payments")
	require.NotContains(t, found, "orders", "the key may not read that topic")
	fails(t, "in any topic that you may read", "", "message get "+sent[0].ID)
}
