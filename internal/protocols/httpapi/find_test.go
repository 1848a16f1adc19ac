package httpapi

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/message"
)

func topicsOf(list []browse.Message) (topics []string) {
	for _, m := range list {
		topics = append(topics, m.Topic)
	}
	return topics
}

func TestMessagesAreFoundWithoutTheirTopic(t *testing.T) {
	t.Parallel()
	r := start(t)
	sent := ask[messaging.Sent](r, "POST /topics/T/messages?key=k", "first")
	r.kill()
	r.pass(time.Hour)
	r.do("POST /topics/U/messages?key=k", "second")
	r.do("POST /topics/V/messages?key=other", "third")
	delayed := ask[messaging.Sent](r, "POST /topics/V/messages?key=k&delay=99h", "fourth")
	for query, want := range map[string][]string{
		"key=k": {"T", "%DLQ%G", "U", message.TopicTimer}, "key=k&limit=2": {"U", message.TopicTimer}, "key=k&from=30m": {"U", message.TopicTimer},
		"key=k&until=30m": {"T", "%DLQ%G"}, "key=none": nil, "id=" + sent.ID: {"T", "%DLQ%G"}, "id=" + sent.ID + "&key=other": nil,
		"id=" + sent.ID + "&from=30m": nil, "id=" + delayed.ID: {message.TopicTimer},
	} {
		require.Equal(t, want, topicsOf(items[browse.Message](r, "GET /messages?"+query)), query)
	}
	original := ask[browse.Message](r, "GET /messages/"+sent.ID, "")
	require.Equal(t, sent.Ref, original.Ref, "not its dead letter")
	require.Equal(t, []browse.Message{original}, items[browse.Message](r, "GET /messages?id="+original.OffsetID))
	for _, query := range []string{"", "key=k&from=7", "key=++"} {
		r.refused("422 invalid-parameter", "GET /messages?"+query, "")
	}
}

func TestBodiesAreSearchedWithABound(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.do("POST /topics/T/messages", "plain 订单")
	for range 5 {
		r.do("POST /topics/T/batch", `{"messages":[{"body":"hay"}`+strings.Repeat(`,{"body":"hay"}`, 999)+"]}")
	}
	r.pass(time.Hour)
	r.do("POST /topics/T/messages?tag=legacy", "\xb6\xa9\xb5\xa5 in GBK")
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	fmt.Fprint(w, "packed 订单")
	require.NoError(t, w.Close())
	_, err := r.b.Send(t.Context(), broker.ServerCaller(), &sending.Request{Topic: []byte("T"), SysFlag: message.FlagCompressed, Body: packed.Bytes()})
	require.NoError(t, err)

	search := "/topics/T/search?text=" + url.QueryEscape("订单")
	first := ask[browse.BodyMatches](r, "GET "+search+"&bound=1", "")
	require.Equal(t, []any{[]string{"plain 订单"}, int64(4096), int64(907)}, []any{bodies(first.Items), first.Searched, first.Remaining})
	rest := ask[browse.BodyMatches](r, "GET "+search+"&cursor="+first.Next, "")
	require.Equal(t, []any{"", int64(5003), int64(0)}, []any{rest.Next, rest.Searched, rest.Remaining})
	require.Equal(t, []string{"订单 in GBK", "packed 订单"}, []string{rest.Items[0].BodyGBK, rest.Items[1].Body})
	require.Equal(t, "\xb6\xa9\xb5\xa5 in GBK", string(rest.Items[0].Bytes()))
	for query, n := range map[string]int{"limit=1": 3, "tag=legacy": 1, "from=30m": 2, "until=30m": 1} {
		require.Len(t, all[browse.Message](r, search+"&"+query), n, query)
	}
	require.EqualValues(t, 2, ask[browse.BodyMatches](r, "GET "+search+"&from=30m", "").Searched)
	require.Equal(t, "订", items[browse.Message](r, "GET /topics/T/messages?tag=legacy&body_limit=3")[0].BodyGBK)
	r.refused("422 invalid-parameter", "GET /topics/T/search", "")
}
