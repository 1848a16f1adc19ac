package admission

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWrongSignaturesAreLimitedForEachAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		from := netip.MustParseAddr("192.0.2.1")
		for range FailureBurst {
			f.Add(Classic, from)
		}
		require.False(t, f.Exceeded(from))
		f.Add(Classic, from)
		require.True(t, f.Exceeded(from))
		require.False(t, f.Exceeded(netip.MustParseAddr("192.0.2.2")))

		for range 10 * FailureBurst {
			f.Add(Classic, from)
		}
		<-time.After(FailureBurst*FailurePeriod - time.Millisecond)
		require.True(t, f.Exceeded(from))
		<-time.After(time.Millisecond)
		require.False(t, f.Exceeded(from), "the debt is at most one burst")
	})
}
