package breaker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusedPopIsNoDelivery(t *testing.T) {
	var w window
	w.deliver(0, 100)
	w.deliver(bucketTime, 5)
	w.retract(0, 1)
	w.retract(bucketTime, 7)             // more than was counted, as after a reset of the window
	w.retract(keptBuckets*bucketTime, 1) // a time that the window lacks
	failed, delivered := w.fail(2*bucketTime, bucketTime)
	require.EqualValues(t, 1, failed)
	require.EqualValues(t, 99, delivered)
}
