package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
)

func TestSendsAndTheirDelaysAreTimed(t *testing.T) {
	b := benchBroker(t)
	for _, properties := range []string{"", "TIMER_DELAY_SEC\x013000\x02"} {
		_, err := b.Send(t.Context(), tester, &sending.Request{Topic: []byte("T"), Body: []byte("x"), Properties: []byte(properties), MaxReconsume: -1})
		require.NoError(t, err)
	}
	counts, _, seconds := b.Stats.Timings.Read(metrics.Delay)
	require.Equal(t, []int64{0, 0, 1, 0, 0, 0, 0}, counts)
	require.InDelta(t, 3000, seconds, 60)
	counts, _, _ = b.Stats.Timings.Read(metrics.SendRequest)
	sends := int64(0)
	for _, n := range counts {
		sends += n
	}
	require.EqualValues(t, 2, sends)
}
