package retries

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailingGroupDisplacesOnlyItsOwnReports(t *testing.T) {
	var table reports
	has := func(group, id string) (found bool) {
		table.use(group, id, func(*report) { found = true })
		return found
	}
	table.put("quiet", &report{id: "a", until: 10}, 0)
	for i := range 2 * maxReports {
		table.put("failing", &report{id: strconv.Itoa(i), until: 10}, 0)
	}
	require.Equal(t, maxReports, table.count)
	require.True(t, has("quiet", "a"))
	require.False(t, has("failing", "0"))
	require.True(t, has("failing", strconv.Itoa(2*maxReports-1)))

	table.put("failing", &report{id: "late", until: 20}, 10)
	table.put("failing", &report{id: "late", until: 20}, 10)
	require.Equal(t, 2, table.count, "expired and replaced reports are gone")
}
