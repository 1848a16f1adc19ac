package export

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAnExportGoesOnWhenItsTopicReturnsToAShard(t *testing.T) {
	t.Parallel()
	r := &rig{T: t, location: objectstore.Folder(vfs.NewMem(), "lake")}
	r.client = connect(t, metaqtest.StartCluster(t, metaqtest.Setting("shards", "2")).Addr())
	fill := func(count int) {
		q := admin.Queue{Topic: topic, Broker: "broker-b"}
		require.Eventually(t, func() bool {
			err := r.client.PutTopic(t.Context(), topic, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
			route, _ := r.client.Route(t.Context(), topic)
			return err == nil && len(route.ReadQueues()) == 2
		}, time.Minute, 20*time.Millisecond)
		for range count {
			r.sent = append(r.sent, fmt.Sprintf("%06d", len(r.sent)))
			_, err := r.client.Send(t.Context(), q, admin.Outgoing{Body: []byte(r.sent[len(r.sent)-1])})
			require.NoError(t, err)
		}
	}
	for _, count := range []int{5, 3, 3, 0, 7} { // shorter, as long, empty and longer
		fill(count)
		r.now.Store(time.Now().UnixMilli())
		r.run()
		require.ElementsMatch(t, r.sent, r.all())
		require.NoError(t, r.client.DeleteTopicOn(t.Context(), topic, "broker-b"))
	}
}
