package httpapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestANewTopicOrGroupHasAnotherID(t *testing.T) {
	r := start(t)
	for _, kind := range []string{"/topics", "/groups"} {
		create := func() string {
			r.do("POST "+kind, `{"name":"N"}`)
			id := ask[struct{ ID string }](r, "GET "+kind+"/N", "").ID
			require.NotEmpty(t, id, kind)
			return id
		}
		first := create()
		r.do("DELETE "+kind+"/N", "")
		require.NotEqual(t, first, create(), kind)
	}
}

func TestWhatRetentionHasDeletedIsLostAndNoLag(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T","queues":1,"attributes":{"retention.time":"1h"}}`)
	r.do("POST /groups", `{"name":"G"}`)
	r.do("POST /topics/T/batch", `{"messages":[{"body":"a"},{"body":"b"},{"body":"c"}]}`)
	_, err := r.b.Commit(t.Context(), broker.ServerCaller(), &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T"), Offset: 1})
	require.NoError(t, err)
	r.pass(2 * time.Hour)
	r.do("POST /topics/T/messages", "d")
	require.Eventually(t, func() bool { return r.b.Admin(broker.ServerCaller()).Bounds("T")[0].Min == 3 }, time.Minute, 10*time.Millisecond)

	g, queue := ask[manage.Group](r, "GET /groups/G", ""), items[manage.Progress](r, "GET /groups/G/offsets/T")[0]
	require.Equal(t, []int64{2, 1, 2, 1}, []int64{g.Lost, g.Lag, queue.Lost, queue.Lag})
	require.EqualValues(t, 2, items[manage.GroupSummary](r, "GET /groups")[0].Lost)
}
