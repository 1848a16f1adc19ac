package httpapi

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

func TestCopiesStayInTheirTopic(t *testing.T) {
	const own, plain, foreign = "%LMQ%$T$a", "%LMQ%plain", "%LMQ%$U$a"
	const all = plain + "," + own + "," + foreign
	r, ctx := start(t), t.Context()
	first := ask[messaging.Sent](r, "POST /topics/T/messages?queue=0&property="+url.QueryEscape(message.PropertyMultiDispatch+"="+all), "x")
	requireInOwn := func(want int) {
		t.Helper()
		r.b.Importer.Store.Shard.RLock()
		defer r.b.Importer.Store.Shard.RUnlock()
		for name, want := range map[string]int{own: want, plain: 1, foreign: 1} {
			require.EqualValues(t, want, r.b.Importer.Store.Queues.Topic([]byte(name)).Queues[0].End(), name)
		}
	}
	requireInOwn(1)

	r.kill()
	r.awaitResend(ask[deadletters.Resend](r, "POST /dead-letters/G/resend", `{}`).ID)
	resent := r.receive("wait=20s")
	require.Len(t, resent, 1)
	require.Equal(t, own, resent[0].Properties[message.PropertyMultiDispatch])
	requireInOwn(1)

	_, err := r.api.opts.Messaging.SendCopy(ctx, &broker.Caller{Identity: broker.Identity{Protocol: admission.Server, Role: admission.Administrator}}, first.Ref)
	require.NoError(t, err)
	requireInOwn(2)

	record := message.Record{
		Topic: []byte("T"), Body: []byte("x"), BornHost: conformance.StoreHost, StoreHost: conformance.StoreHost,
		Properties: message.AppendProperty(message.AppendProperty(nil, message.PropertyMultiDispatch, all), message.PropertyRetryTopic, "U"),
	}
	salvaged := salvaging.Message{Entry: takeover.Entry{Term: 1, Index: 1}, Record: record}
	_, err = r.b.Salvager.Store(ctx, broker.ServerCaller(), r.b.Salvager, salvaging.Request{Cluster: "former", Messages: salvaged.Append(nil)}, conformance.StoreHost)
	require.NoError(t, err)
	requireInOwn(3)

	require.NoError(t, r.b.Importer.Seal(ctx))
	record.QueueOffset = 3 // behind what counts as copied
	_, err = r.b.Importer.Adopt(ctx, message.AppendRecord(nil, &record), conformance.StoreHost)
	require.NoError(t, err)
	requireInOwn(4)

	stored := items[browse.Message](r, "GET /topics/T/messages?from=earliest")
	require.Len(t, stored, 4)
	for _, m := range stored {
		require.NotContains(t, m.Properties, message.PropertyRetryTopic)
	}
}
