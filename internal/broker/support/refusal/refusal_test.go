package refusal

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestReasonsHaveNames(t *testing.T) {
	seen := map[string]bool{}
	for r := range Reasons {
		name := Reason(r).String()
		require.NotEmpty(t, name)
		require.False(t, seen[name], name)
		seen[name] = true
	}
	require.Equal(t, "internal", Reason(200).String())
	require.Equal(t, Busy, Of(fmt.Errorf("x: %w", shard.ErrBusy)).Reason)
	require.Equal(t, Internal, Of(errors.New("x")).Reason)
}
