//go:build !portable

package localcluster_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

func TestAFrozenProcessHandlesSignalsAfterItIsThawed(t *testing.T) {
	n := startNode(t)
	require.NoError(t, n.Freeze(t.Context()))
	require.NoError(t, n.Signal(syscall.SIGTERM))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	require.NoError(t, err)
	require.Contains(t, string(status), "T (stopped)")

	require.NoError(t, n.Thaw())
	code, err := n.Wait(t.Context())
	require.NoError(t, err)
	require.Zero(t, code)
	require.ErrorIs(t, n.Freeze(t.Context()), os.ErrProcessDone)
}

func TestAProgramMayHaveAPrefix(t *testing.T) {
	n := newCluster(t, 1)[0]
	n.Program = append([]string{"env", "METAQ_GIVEN=by the prefix"}, n.Program...)
	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitReady(t.Context()))
	require.Contains(t, n.Log(), "given=by the prefix.")
	require.NoError(t, n.Stop(t.Context()))
}

// Cutting links needs more than Go, so the partition tests in test/cluster cover it.
func TestANetworkNeedsANewNamespace(t *testing.T) {
	t.Setenv("PATH", "") // so that a missing check cannot change the machine's network
	_, err := localcluster.NewNetwork()
	require.ErrorContains(t, err, "does not run in a new network namespace")
}
