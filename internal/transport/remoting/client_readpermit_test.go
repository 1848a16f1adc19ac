package remoting

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestClientReadsWhileARequestIsExpected(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		c := start(t, d, Options{}).client()
		reads := func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.permit.taken
		}
		readsAfterCall := func() bool {
			_, err := c.Call(t.Context(), &protocol.Command{Code: codeEcho})
			return err == nil && reads()
		}
		eventually(t, func() bool { return !readsAfterCall() }, "calls read by themselves")
		done := c.Expect()
		require.True(t, reads())
		for range 20 {
			require.True(t, readsAfterCall())
		}
		done()
		eventually(t, func() bool { return !readsAfterCall() }, "calls read by themselves again")
	})
}
