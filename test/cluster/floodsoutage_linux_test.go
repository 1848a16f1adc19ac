//go:build floods

package cluster_test

import (
	"flag"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var outageTime = flag.Duration("outage.time", 10*time.Minute, "for which the consumers fail everything")

// outageGroup is a group with one consumer.
type outageGroup struct {
	name     string
	call     func(object) error
	mended   atomic.Bool
	failures atomic.Int64
	consumed sync.Map // bodies
}

func (o *outageGroup) delivered(body string) {
	if o.mended.Load() {
		o.consumed.Store(body, true)
	} else {
		o.failures.Add(1)
	}
}

func (o *outageGroup) count() (n int) {
	o.consumed.Range(func(_, _ any) bool { n++; return true })
	return n
}

// receiveByHTTP is a consumer that fails by letting its leases end.
func (o *outageGroup) receiveByHTTP(t *testing.T, n *node) {
	api := newAPIClient(t, "")
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for t.Context().Err() == nil {
			got, _ := api.receive(t.Context(), n, "orders", "max=32&wait=5s&invisible=10s")
			if len(got) > 0 && (!o.mended.Load() || api.ack(t.Context(), n, "orders", got...) == nil) {
				for _, m := range got {
					o.delivered(m.Body)
				}
			}
		}
	})
}

// TestFloodOutage sends 20 messages a second to each shard. Without a breaker, three retries would be spent within two minutes.
func TestFloodOutage(t *testing.T) {
	printRow("Consumers fail for "+outageTime.String(), "sent", "failures", "consumed", "after", "dead letters")
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			t.Parallel()
			g, api := startServers(t, nodes, binary), newAPIClient(t, "")
			g[0].putTopicWith("orders", 2, nil)
			groups := startFailingGroups(t, g, api)
			sent, tick := 0, time.NewTicker(time.Second/time.Duration(20*nodes))
			defer tick.Stop()
			for end := time.Now().Add(*outageTime); (<-tick.C).Before(end); sent++ {
				_, err := api.send(t.Context(), g[sent%nodes], "orders", "", fmt.Sprint("order-", sent))
				require.NoError(t, err)
			}
			for _, o := range groups {
				o.mended.Store(true)
				if o.call != nil {
					require.NoError(t, o.call(object{"op": "mend"}))
				}
			}
			mended := time.Now()
			for _, o := range groups {
				for o.count() < sent && time.Since(mended) < 7*time.Minute { // the longest pause is five minutes
					<-tick.C
				}
				var state struct {
					DeadLetters int `json:"dead_letters"`
				}
				api.await(g[0], http.MethodGet, "/groups/"+o.name, nil, &state)
				printRow(fmt.Sprintf("nodes=%d %s", nodes, o.name), sent, o.failures.Load(), o.count(), time.Since(mended).Round(time.Second), state.DeadLetters)
				if o.count() != sent || state.DeadLetters > 0 {
					t.Errorf("group %s has not consumed everything", o.name)
				}
			}
		})
	}
}

func startFailingGroups(t *testing.T, g group, api *apiClient) (groups []*outageGroup) {
	for name, program := range map[string][]string{
		"java4": javaDriver("java4"), "java5": javaDriver("java5"), "apache-go": {built("apache-sender")}, "grpc-java": {built("grpc/java/driver")}, "http": nil,
	} {
		o := &outageGroup{name: name}
		groups = append(groups, o)
		api.await(g[0], http.MethodPost, "/groups", object{"name": name, "retry_max": 3, "attributes": attributes{"breaker.mode": "hold"}}, nil)
		api.await(g[0], http.MethodPost, "/groups/"+name+"/reset", object{"topic": "orders", "to": "earliest"}, nil)
		if program == nil {
			o.receiveByHTTP(t, g[len(g)-1])
			continue
		}
		o.call = startDriver(t, g, program, o.delivered)
		require.NoError(t, o.call(object{"op": "fail"}))
		require.NoError(t, o.call(object{"op": "start", "kind": "push", "group": name, "endpoints": g.addresses(), "plain": true, "topic": "orders", "filter": "*"}))
	}
	return groups
}
