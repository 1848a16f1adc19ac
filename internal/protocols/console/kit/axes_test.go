package kit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/history"
)

func TestAxesEndAtRoundValues(t *testing.T) {
	for _, c := range []struct {
		unit      history.Unit
		format    func(float64) string
		peak      float64
		top, half string
	}{
		{history.Messages, Amount, 0, "2", "1"},
		{history.Count, Amount, 3, "4", "2"},
		{history.Messages, Amount, 1000, "1,000", "500"},
		{history.Messages, Amount, 1001, "2,000", "1,000"},
		{history.MessagesPerSecond, Rate, 0.3, "1/s", "0.5/s"},
		{history.MessagesPerSecond, Rate, 81, "100/s", "50/s"},
		{history.Bytes, Size, 1010, "1 KiB", "512 B"},
		{history.BytesPerSecond, Throughput, 5 << 20, "6 MiB/s", "3 MiB/s"},
		{history.Seconds, English.Duration, 150, "4 min", "2 min"},
		{history.Seconds, English.Duration, 5 * 86400, "6 days", "3 days"},
		{history.Share, Percent, 0.2, "100%", "50%"},
	} {
		top := AxisTop(c.peak, c.unit)
		require.Equal(t, []string{c.top, c.half}, []string{c.format(top), c.format(top / 2)})
	}
}

func TestTimeAxisIsAsPreciseAsItsRangeNeeds(t *testing.T) {
	end := time.Date(2026, time.January, 9, 14, 0, 0, 0, time.Local)
	for reach, want := range map[time.Duration][]string{
		time.Minute: {"13:59:00", "13:59:30", "14:00:00"}, time.Hour: {"13:00", "13:30", "14:00"}, 24 * time.Hour: {"01-08 14:00", "02:00", "14:00"},
	} {
		require.Equal(t, want, TimeLabels(end.Add(-reach).UnixMilli(), end.UnixMilli()))
	}
}
