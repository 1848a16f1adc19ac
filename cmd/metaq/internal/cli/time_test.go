package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestATableNamesTheZoneOfItsTimes(t *testing.T) {
	at := func(hours int) Time {
		return Time{time.Date(2026, 3, 29, 1, 0, 0, 0, time.FixedZone("", hours*3600)), time.TimeOnly}
	}
	g := Grid{Header: []any{"SAME", "SUMMER", "VALUE", "NONE"}, Rows: [][]any{{at(8), at(1), "text", Time{}}, {Time{}, at(2), at(0), Time{}}}}.shown()
	require.Equal(t, []any{"SAME (UTC+08:00)", "SUMMER", "VALUE", "NONE"}, g.Header)
	require.Equal(t, "[[01:00:00 01:00:00 UTC+01:00 text -] [- 01:00:00 UTC+02:00 01:00:00 UTC -]]", fmt.Sprint(g.Rows))
}
