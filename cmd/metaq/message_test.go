package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
)

func TestRawBodiesAreByteForByte(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	body := strings.Repeat("\x00\xff\r\n订单", 500)
	for _, with := range []client.Compression{client.NoCompression, client.ZLIB, client.LZ4, client.ZSTD} {
		p, err := l.client().Producer(client.Compress(with, 10))
		require.NoError(t, err)
		key := fmt.Sprint("k", with)
		sent, err := p.Send(t.Context(), &client.Message{Topic: "orders", Keys: []string{key}, Body: []byte(body)})
		require.NoError(t, err)
		for _, by := range []string{sent.ID, "--key " + key, "--count 1"} {
			require.Equal(t, body, l.ok("message get --topic orders --raw "+by), by)
		}
	}
	require.Equal(t, strings.Repeat(body+"\n", 4), l.ok("message get --topic orders --raw"))
	require.Equal(t, strings.Repeat(body, 4), l.ok("message get --topic orders --raw --terminator="))
}

func TestC227C235EachMessageIsShownOnceAndWhole(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 3")
	for i, c := range []struct{ body, shown string }{{"", `"body": ""`}, {"订单🙂", `"body": "订单🙂"`}, {"\xff\x00", `"body_base64": "/wA="`}} {
		var sent []admin.Sent
		l.json(fmt.Sprintf("message send -t orders -q %d --tag 新 -k k -k k -p a=1 -p 地区=东 --body=%s", i, c.body), &sent)
		require.Contains(t, l.ok("message get -o json "+sent[0].OffsetID), c.shown)
		require.Regexp(t, `(?s)property TAGS +新.*property a +1.*property 地区 +东`, l.ok("message get "+sent[0].OffsetID))
	}
	for _, by := range []string{"--from 1h", "--key k", "--tag 新"} {
		var found []admin.Message
		l.json("message get -t orders "+by, &found)
		require.Len(t, found, 3, by)
	}
}

func TestAKeyIsCombinedWithTheOtherFilters(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 2")
	l.ok("message send -t orders -k k -q 0 --tag new -b first")
	l.ok("message send -t orders -k k -q 0 --tag paid -b second")
	l.ok("message send -t orders -k k -q 1 --tag sent -b other --count 12")
	for flags, want := range map[string]string{
		"-q 0": "first,second,", "--tag new||lost": "first,", "-q 0 --from 1": "second,", "--from earliest -c 1": "first,", "-c 2": "other,other,",
	} {
		require.Equal(t, want, l.ok("message get -t orders -k k --raw --terminator , "+flags), flags)
	}
	require.Contains(t, l.fails("message get -t orders -k k --broker other"), "no such queue")
	l.says(exitUsage, "need --topic", "message get -k k -q 0")
	l.ok("message send -t orders -k k -q 1 -b other --count 64")
	l.says(exitDone, "only the newest 64", "message get -t orders -k k -q 0")
}

func TestAChangeInFullIsEscaped(t *testing.T) {
	l := startLive(t)
	l.ok("group create billing --attribute note=a\u202eb")
	var changes []struct{ ID string }
	l.json("audit --limit 1", &changes)
	require.Contains(t, l.ok("audit --id "+changes[0].ID), `a\u202eb`)
}

// findsByBothIDs waits for a message in a topic, and gets it by its unique key and by its offset id.
func (l *live) findsByBothIDs(topic, id string) admin.Message {
	l.t.Helper()
	l.until("message get -o json -t "+topic, id)
	var byKey, byPlace []admin.Message
	l.json("message get -t "+topic+" "+id, &byKey)
	l.json("message get "+byKey[0].OffsetID, &byPlace)
	require.Equal(l.t, byKey, byPlace)
	require.Equal(l.t, topic, byKey[0].Topic)
	return byKey[0]
}

func TestC228C233DeadLettersAreFoundAndSentAgain(t *testing.T) {
	for name, option := range map[string]client.ConsumerOption{"concurrent": client.FromFirst(), "ordered": client.Ordered()} {
		t.Run(name, func(t *testing.T) {
			l := startLive(t)
			l.ok("topic create orders --queues 1 --dedup unique-key")
			require.Contains(t, l.fails("message resend -g billing --from earliest -y"), "has no dead letters")
			var mended atomic.Bool
			got := make(chan string, 16)
			_, err := l.client().Consumer("billing", func(_ context.Context, d *client.Delivery) error {
				if !mended.Load() {
					return client.DeadLetter(errors.New("a bug"))
				}
				got <- fmt.Sprintln(d.Topic, d.ID(), d.Tag(), d.Keys(), d.Property("a"), string(d.Body), d.Attempt, d.Property("DLQ_REASON"))
				return nil
			}, client.Subscribe("orders", "new"), option)
			require.NoError(t, err)
			var sent []admin.Sent
			l.json("message send -t orders --tag new -k k -p a=b -p TIMER_DELAY_MS=50 --body x", &sent)
			id := sent[0].ID
			first, letter := l.findsByBothIDs("orders", id), l.findsByBothIDs("%DLQ%billing", id)
			require.Equal(t, "x", l.ok("message get --raw "+sent[0].OffsetID), "where it has waited")
			mended.Store(true)

			_, said := l.both("message resend -g billing --from earliest --dry-run")
			require.Contains(t, said, "would send 1 dead letter to group billing again")
			require.Contains(t, l.fails("message resend -g billing -y "+id+" "+first.OffsetID), "billing")
			require.Empty(t, l.ok("message get -t %RETRY%billing"))
			require.Regexp(t, id+` +orders +%RETRY%billing\n$`, l.ok("message resend -g billing -y "+id+" "+letter.OffsetID))
			select {
			case d := <-got:
				require.Equal(t, "orders "+id+" new [k] b x 1 \n", d)
			case <-time.After(time.Minute):
				require.Fail(t, "the dead letter has not come again")
			}
			l.findsByBothIDs("%RETRY%billing", id)
			for _, topic := range []string{"orders", "%RETRY%billing", "%DLQ%billing"} {
				require.Equal(t, "x", l.ok("message get --raw -t "+topic), "one copy in %s", topic)
			}
		})
	}
}

func TestDeadLettersOfPopsArePoppedAgain(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("group create billing --retry-max 0")
	l.ok("message send -t orders --body hopeless")
	r, err := l.client().Receiver("billing", client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	receive := func() *client.Delivery {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		list, err := r.Receive(ctx, 1)
		require.NoError(t, err)
		return list[0]
	}
	require.NoError(t, r.Later(t.Context(), receive(), time.Millisecond))
	l.until("message get -t %DLQ%billing", "hopeless")
	require.Contains(t, l.ok("message resend -g billing --from 1h -y"), "%RETRY%billing+orders")
	d := receive()
	require.Equal(t, []any{"orders", "hopeless", 1}, []any{d.Topic, string(d.Body), d.Attempt})
	require.NoError(t, r.Ack(t.Context(), d))
	require.NoError(t, r.Close())
	_, said := l.both("group delete billing --topics --yes")
	require.Contains(t, said, "topic %RETRY%billing+orders deleted")
}
