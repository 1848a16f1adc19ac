package httpapi_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAlarmsAndChangesOutliveTheirLeaderWithoutUsersOrReceivers(t *testing.T) {
	t.Parallel()
	c := metaqtest.StartCluster(t, metaqtest.Setting("sample-interval", "1s"))
	leader := c.Leader("")
	other := c.Nodes()[(slices.Index(c.Nodes(), leader)+1)%3]
	n := node{t, apiclient.Client{Address: other.Addr()}}
	call[any](n, "POST /topics", object{"name": "shop.orders"})
	call[any](n, "POST /groups", object{"name": "my.app"})
	call[any](n, "POST /groups/my.app/reset", object{"topic": "shop.orders", "to": "earliest"})
	call[any](n, "POST /alarm-rules", object{"kind": "lag", "subject": "my.*", "threshold": 0, "for_seconds": 0})
	call[any](n, "POST /topics/shop.orders/messages", nil)
	withLag := func(lag float64) alarm.Alarm {
		var page manage.Page[alarm.Alarm]
		until(t, "the alarm fires", func() bool {
			err := n.Do(t.Context(), "GET", "/alarms?kind=lag&state=firing&subject=my.app", nil, &page)
			return err == nil && len(page.Items) == 1 && page.Items[0].Value == lag
		})
		return page.Items[0]
	}
	before := withLag(1)
	require.Contains(t, before.Summary, "Group my.app has a lag of 1, most of it in topic shop.orders")
	require.Equal(t, "my|app", before.Subject)
	call[any](n, "POST /topics/shop.orders/messages", nil)
	withLag(2) // a sample later, so the alarm is stored
	changes := list[audit.Event](n, "/audit")
	require.GreaterOrEqual(t, len(changes), 4)

	leader.Kill()
	until(t, "another node leads", func() bool { return !slices.Contains([]*metaqtest.Node{nil, leader}, c.Leader("")) })
	call[any](n, "POST /topics/shop.orders/messages", nil)
	after := withLag(3)
	require.Equal(t, before.Since.UTC(), after.Since.UTC())
	require.Equal(t, before.FiredAt.UTC(), after.FiredAt.UTC(), "it has not fired anew")
	require.Equal(t, changes, list[audit.Event](n, "/audit"))
}
