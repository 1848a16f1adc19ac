package limitconfig

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitsOfMessagesAreReadByTheSecondMinuteOrHour(t *testing.T) {
	for _, c := range []struct {
		text, canonical, words string
		rate                   Rate
		newFormat              bool
	}{
		{" 1_000 /s ", "1000", "1000 messages a second", Rate{Messages: 1000}, false},
		{"7", "7", "7 messages a second", Rate{Messages: 7}, false},
		{"20/m", "20/m", "20 messages a minute", Rate{Messages: 1, MessagesPerHour: 1200}, true},
		{"90/min", "90/m", "90 messages a minute", Rate{Messages: 2, MessagesPerHour: 5400}, true},
		{"100/h", "100/h", "100 messages an hour", Rate{Messages: 1, MessagesPerHour: 100}, true},
		{"1200/h", "20/m", "20 messages a minute", Rate{Messages: 1, MessagesPerHour: 1200}, true},
		{"120/m", "2", "2 messages a second", Rate{Messages: 2}, true}, // a group keeps the spelling
	} {
		attributes := map[string]string{Messages: c.text}
		canonical, err := Canonical(Messages, c.text)
		require.NoError(t, err)
		require.Equal(t, c.canonical, canonical)
		require.Equal(t, c.rate, RateOf(attributes), c.text)
		require.Equal(t, c.words, DescribeMessages(c.rate.MessagesPerSecond()))
		require.Equal(t, c.newFormat, NeedsDataFormat(attributes), c.text)
	}
	for _, text := range []string{"", "0/m", "0.33", "1,5/m", "-1/h", "20/", "/m", "20/d", "20/ms", "20/m/s", "2000000000000/h"} {
		_, err := Canonical(Messages, text)
		require.ErrorContains(t, err, "like 20/m", text)
		require.False(t, NeedsDataFormat(map[string]string{Messages: text}), text)
	}
}

func TestAShareBelowOneASecondIsShownByTheMinuteOrHour(t *testing.T) {
	require.Zero(t, HourlyShare(1000, 3))
	require.Equal(t, "20/m", HourlyText(HourlyShare(1, 3)))
	require.Equal(t, "400/h", HourlyText(HourlyShare(20.0/60, 3)))
	require.Equal(t, "33.33/h", HourlyText(HourlyShare(100.0/3600, 3)))
}

func FuzzLimitOfMessages(f *testing.F) {
	for _, text := range []string{"1_000/s", "20/m", "100/h", "1099511627776"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		canonical, err := Canonical(Messages, text)
		rate := RateOf(map[string]string{Messages: text})
		require.Equal(t, err == nil, rate.Messages > 0)
		require.Equal(t, rate, RateOf(map[string]string{Messages: canonical}))
	})
}
