package remoting

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestLargeFramesWaitForMemory(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		const size, calls = 1 << 20, 4
		budget := memory.New(4 * size)
		ts := start(t, d, Options{Memory: budget})
		slow := ts.dial()
		slow.Write(request(codeEcho, 1, make([]byte, size))[:size/2])
		eventually(t, func() bool { return budget.Stats().Reserved > 2*size }, "the unfinished frame has its memory")

		results := make(chan error, calls)
		for range calls {
			c := ts.client()
			go func() {
				_, err := c.Call(t.Context(), &protocol.Command{Code: codeEcho, Body: make([]byte, size)})
				results <- err
			}()
		}
		eventually(t, func() bool { return budget.Stats().Waiting == calls }, "further frames wait")
		require.Less(t, ts.srv.Stats().Partial, int64(3*size))
		_, err := ts.client().Call(t.Context(), &protocol.Command{Code: codeEcho, Body: make([]byte, 100<<10)})
		require.NoError(t, err)

		slow.Close()
		for range calls {
			require.NoError(t, <-results)
		}
		eventually(t, func() bool { return budget.Stats().Reserved == 0 && ts.srv.reserved.Load() == 0 }, "all is given back")
	})
}
