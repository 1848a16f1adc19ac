package server

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
)

func TestAValueThatAllShardsHaveBecomesTheClusters(t *testing.T) {
	s, err := Settings(map[string]string{"data": t.TempDir()})
	require.NoError(t, err)
	state, all := daemon.NewReload(s, nil, nil, slog.New(slog.DiscardHandler)).Current(), overrides{}
	const name = "broker-permission"
	for _, step := range []struct {
		shard, value string
		stored       map[string]string
		onB          int
	}{
		{"b", "4", map[string]string{name + "@b": "4"}, 4},
		{"a", "4", map[string]string{name + "@a": "4", name + "@b": "4"}, 4},
		{"c", "4", map[string]string{name: "4"}, 4},
		{"b", daemon.Unset, map[string]string{name: "4", name + "@b": daemon.Unset}, 6},
		{"b", "4", map[string]string{name: "4"}, 4},
		{"b", "2", map[string]string{name: "4", name + "@b": "2"}, 2},
		{"", daemon.Unset, map[string]string{}, 6},
	} {
		all, err = all.with(state, map[string]string{name: step.value}, "test", step.shard, []string{"a", "b", "c"})
		require.NoError(t, err)
		stored := map[string]string{}
		for key, o := range all {
			stored[key] = o.Value
		}
		require.Equal(t, step.stored, stored, "%+v", step)
		require.Equal(t, step.onB, overlaid(state, all.of("b")).Current().BrokerPermission, "%+v", step)
	}
	_, err = all.with(state, map[string]string{name: "4", "retention-bytes": "1"}, "test", "b", []string{"a", "b"})
	require.ErrorContains(t, err, "retention-bytes")
}
