package monitoring

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
)

// scrapeOfAFlood has a refused send, a breaker that has tripped, and a group that has waited for the disk.
func scrapeOfAFlood(t *testing.T) string {
	b := openBroker(t, vfs.NewMem())
	defer b.Close()
	topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"+limit.bytes": "1"}}
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), topic))
	for _, refused := range []bool{false, true} {
		_, err := b.Send(t.Context(), tester, &sending.Request{Topic: []byte("T"), Body: make([]byte, 1000), MaxReconsume: -1})
		require.Equal(t, refused, err != nil, err)
	}

	require.NoError(t, b.Admin(tester).PutGroup(t.Context(), entry.DefaultGroup("G")))
	b.Breakers.Delivered(readgate.Reader{Group: &group.Group{Group: entry.DefaultGroup("G")}}, readgate.Delivery{First: 100})
	for range 51 {
		b.Breakers.Failed("G", breaker.Failure{First: true})
	}

	for range 2 {
		turn, err := b.Budget().Acquire(t.Context(), diskbudget.Reader{Group: "G", Limit: 1000})
		require.NoError(t, err)
		turn.Charge(1200)
		turn.Release()
	}
	e := newExporter(b, Config{})
	e.opts.Control = b
	return ask(e).Body.String()
}

func TestMetricsSayWhoIsSlowed(t *testing.T) {
	text := scrapeOfAFlood(t)
	require.Contains(t, text, `metaq_limit_refused_total{kind="topic",limit="limit.bytes",name="T",requests="sends",shard="broker-a"} 1`+"\n")
	require.Contains(t, text, `metaq_breaker_tripped{group="G",shard="broker-a",state="failing"} 1`+"\n")
	require.Contains(t, text, `metaq_disk_read_wait_seconds_total{group="G"} `)
	require.Contains(t, text, "metaq_degradation_step 0\n")
	requireNoLintProblems(t, text)
}
