package console_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

func TestTopicsShowAmbiguousTagsOrRefuseThem(t *testing.T) {
	b := start(t)
	b.server.Send(metaqtest.Message{Topic: "orders", Tag: "new || paid", Body: []byte("x")})
	b.await("topics", `orders Ambiguous tags: 1 `)
	require.Contains(t, b.get("topics/orders").text(), "Ambiguous tags: 1 One of them is “new || paid”.")

	var topic manage.Topic
	b.api(http.MethodPatch, "/topics/orders", `{"attributes": {"tag.policy": "strict"}}`, &topic)
	for path, body := range map[string]string{"messages?tag=a+b": "x", "batch": `{"messages": [{"body": "x", "queue": 0}, {"body": "x", "queue": 0, "tag": "a b"}]}`} {
		a := b.do(http.MethodPost, "/api/v1/topics/orders/"+path, "application/json", body)
		require.Contains(t, a.html, "tag.policy=strict", path)
		require.Equal(t, http.StatusUnprocessableEntity, a.status, path)
	}
	b.api(http.MethodGet, "/topics/orders", "", &topic)
	require.EqualValues(t, 1, topic.Messages)
	require.Equal(t, sample.SendWarnings{AmbiguousTags: 1, ExampleTag: "new || paid"}, topic.Warnings)
}
