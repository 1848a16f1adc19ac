package metaqtest_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/metaqtest"
)

func TestAlarmsCoverAllShardsAndOutliveTheirLeader(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	var told sync.Map
	hook := httptest.NewServer(http.HandlerFunc(func(fc http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if json.NewDecoder(r.Body).Decode(&m) != nil || !up.Load() {
			fc.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, a := range m.Alarms {
			told.Store(m.State+" "+m.Kind+" "+a.Subject, true)
		}
	}))
	t.Cleanup(hook.Close)
	c := metaqtest.StartCluster(t,
		metaqtest.Setting("shards", "3"), metaqtest.Setting("sample-interval", "50ms"), metaqtest.Setting("alarm-allow", hook.Listener.Addr().String()))
	api := &apiclient.Client{Address: c.Addr(), Timeout: time.Minute}
	await := func(what string, done func() bool) {
		require.Eventually(t, done, 2*time.Minute, 10*time.Millisecond, what)
	}
	post := func(path string, body any) { // retries, because leadership may move at any time
		await(path, func() bool { return api.Do(t.Context(), http.MethodPost, path, body, nil) == nil })
	}
	awaitTold := func(what string) {
		await(what, func() bool { _, ok := told.Load(what); return ok })
	}
	type object = map[string]any
	c.CreateTopic("T", 1)
	post("/receivers", alarm.Receiver{Name: "ops", Channel: notify.Webhook, Address: hook.URL})
	post("/alarm-rules", alarm.Rule{Kind: alarm.NoConsumer, Threshold: 2}) // no single shard exceeds this threshold
	post("/alarm-rules", alarm.Rule{Kind: alarm.NodeDown})
	await("the group", func() bool {
		api.Do(t.Context(), http.MethodPost, "/groups", object{"name": "G"}, nil)
		return api.Do(t.Context(), http.MethodPost, "/groups/G/reset", object{"topic": "T", "to": "earliest"}, nil) == nil
	})
	for _, shard := range c.Shards() {
		post("/topics/T/messages?shard="+shard, "x")
	}
	await("the alarm", func() bool {
		firing, _ := apiclient.All[alarm.Alarm](t.Context(), api, "/alarms?state=firing&kind=no-consumer", 0)
		waiting, _ := apiclient.All[alarm.Backlog](t.Context(), api, "/alarm-outbox", 0)
		return len(firing) == 1 && len(waiting) == 1 && waiting[0].Failures > 0
	})

	first := c.Leader("")
	first.Kill()
	up.Store(true)
	awaitTold("firing no-consumer G")
	awaitTold("firing node-down " + first.Addr())

	post("/alarm-rules", alarm.Rule{Kind: alarm.NoLeader})
	last, control := c.Leader(""), c.Shards()[0]
	c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *metaqtest.Node) bool { return n != first && n != last })].Kill()
	awaitTold("firing no-leader " + control)
}
