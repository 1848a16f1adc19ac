package spelling

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearest(t *testing.T) {
	known := []string{"orders", "shop|clicks", "payments"}
	for wrong, want := range map[string]string{"ordrs": "orders", "Shop-Clicks": "shop|clicks", "paymnets": "payments", "invoices": "", "": ""} {
		require.Equal(t, want, Nearest(wrong, known), wrong)
	}
}
