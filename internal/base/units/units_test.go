package units

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "500ms": 500 * time.Millisecond, "1h30m": 90 * time.Minute, "-5s": -5 * time.Second, "1.5h": 90 * time.Minute, " 10m ": 10 * time.Minute,
		"2d": 48 * time.Hour, "+2d": 48 * time.Hour, "0d": 0, "1.5d": 36 * time.Hour, "1d12h30m": 36*time.Hour + 30*time.Minute, "36500d": 36500 * Day,
		"48 hours": 48 * time.Hour, "7 Days": 7 * Day, "5min": 5 * time.Minute, "30 SEC": 30 * time.Second, "2D": 2 * Day, "20MS": 20 * time.Millisecond,
	} {
		got, err := ParseDuration(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "5", "d", "1M", "1w", "1,5h", "-1d", "1d0", "1d-1h", "1d1d", "1h1d", "106752d", "106751d24h", "99999999999d"} {
		_, err := ParseDuration(text)
		require.ErrorContains(t, err, "is not a duration", text)
	}
}

func TestFormatDuration(t *testing.T) {
	for _, text := range []string{"0s", "1.5s", "10s", "1m", "10m", "1m30s", "1h10m", "72h", "1h0m10s"} {
		d, err := time.ParseDuration(text)
		require.NoError(t, err)
		require.Equal(t, text, FormatDuration(d))
	}
}

func TestAgesInWholeDaysAreCalendarDays(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	now := time.Date(2026, 3, 29, 12, 0, 0, 0, berlin) // the first day of summer time
	for text, want := range map[string]string{"1d": "2026-03-28 12:00:00", "1 day": "2026-03-28 12:00:00", "24h": "2026-03-28 11:00:00", "0": "2026-03-29 12:00:00"} {
		got, err := ParseAge(text, now)
		require.NoError(t, err, text)
		require.Equal(t, want, got.Format(time.DateTime), text)
	}
	distant, err := ParseAge("200000d", now) // more than a time.Duration holds
	require.NoError(t, err)
	require.Equal(t, 1478, distant.Year())
	for _, text := range []string{"", "-1h", "-1d", "yesterday"} {
		_, err := ParseAge(text, now)
		require.Error(t, err, text)
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "4194304": 4 << 20, "4MiB": 4 << 20, "4 mib": 4 << 20, "4m": 4 << 20, "4Mi": 4 << 20, "4_194_304": 4 << 20, "1.5GiB": 3 << 29, "10GB": 1e10, "7b": 7,
		"9223372036854775807": 1<<63 - 1, "4096.0": 4096, "1.125KiB": 1152,
	} {
		got, err := ParseSize(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "-1", "x", "1XB", "NaN", "1e30", "KiB", "9223372036854775808", "4,096", "4.096", "100.000"} {
		_, err := ParseSize(text)
		require.ErrorContains(t, err, "is not a size", text)
	}
	require.Equal(t, "4MiB", FormatSize(4<<20))
	require.Equal(t, "1025", FormatSize(1025))
}

func TestFieldsConvertToTheUnitInTheirName(t *testing.T) {
	for _, c := range []struct {
		field, text string
		want        int64
	}{
		{"delay_ms", "2s", 2000}, {"for_seconds", "1d", 86400}, {"timeout_minutes", "15", 15}, {"retention_hours", "2d", 48}, {"trial_days", "48h", 2},
		{"message_bytes", "1KiB", 1024},
	} {
		got, err := FieldParser(c.field)(c.text)
		require.NoError(t, err, c.field)
		require.Equal(t, c.want, got, c.field)
	}
	_, err := FieldParser("retention_hours")("90m")
	require.EqualError(t, err, `"90m" is not a whole number of hours`)
	require.Nil(t, FieldParser("items"))
}

func TestQuantities(t *testing.T) {
	for unit, want := range map[string]float64{"seconds": 600, "bytes": 10 << 20} {
		got, err := ParseQuantity("10m", unit)
		require.NoError(t, err)
		require.InDelta(t, want, got, 0)
	}
	got, err := ParseQuantity("0.5", "percent")
	require.NoError(t, err)
	require.InDelta(t, 0.5, got, 0)
	_, err = ParseQuantity("10m", "messages")
	require.EqualError(t, err, `"10m" is not a number`)
}

// FuzzParse checks that formatting loses nothing, and that Go's durations keep their meaning.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"1d12h", "48 hours", "1.5GiB", "4m"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDuration(text)
		if standard, standardErr := time.ParseDuration(text); standardErr == nil {
			require.NoError(t, err)
			require.Equal(t, standard, d)
		}
		again, err := time.ParseDuration(FormatDuration(d))
		require.NoError(t, err)
		require.Equal(t, d, again)
		if n, err := ParseSize(text); err == nil && n < 1<<53 {
			same, err := ParseSize(FormatSize(n))
			require.NoError(t, err)
			require.Equal(t, n, same)
		}
	})
}
