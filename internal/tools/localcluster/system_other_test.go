//go:build !linux || portable

package localcluster_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

func TestFreezingAndNetworksNeedLinux(t *testing.T) {
	n := startNode(t)
	require.ErrorIs(t, n.Freeze(t.Context()), errors.ErrUnsupported)
	require.ErrorIs(t, n.Thaw(), errors.ErrUnsupported)
	_, err := localcluster.NewNetwork()
	require.ErrorIs(t, err, errors.ErrUnsupported)
}
