package spelling

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearest(t *testing.T) {
	known := []string{"orders", "shop|clicks", "payments"}
	for wrong, want := range map[string]string{"ordrs": "orders", "Shop-Clicks": "shop|clicks", "paymnets": "payments", "invoices": "", "": ""} {
		require.Equal(t, want, Nearest(wrong, known), wrong)
	}
}

// A request may have a name of any length. Each comparison allocates a row.
func TestALongNameIsNotComparedWithShortOnes(t *testing.T) {
	wrong, known := strings.Repeat("a", 70_000), slices.Repeat([]string{"retentiontime"}, 20)
	require.Zero(t, testing.AllocsPerRun(1, func() { Nearest(wrong, known) }))
	require.Empty(t, Nearest(wrong, known))
	require.Equal(t, "orders", Nearest("o-r-d-e-r-s-123", []string{"orders"}), "a third of the letters may be too many")
}
