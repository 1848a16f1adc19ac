package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestAgesOfAnEarlierRunInADedupWindow(t *testing.T) {
	const minute = hour / 60
	a := newAging(someday, 10)
	a.wall += 100 * hour
	a.run(time.Minute)
	require.Equal(t, 6*minute, a.ages.InWindow(1, someday-5*minute))
	require.Equal(t, minute, a.ages.InWindow(1, someday+50*hour), "a stamp of a clock that was ahead")
}

func TestMarksStayFewAndPrecise(t *testing.T) {
	const seconds = 20_000
	var ms tailSamples
	for s := range int64(seconds) {
		ms = ms.add(message.Position(s+1), s*1000)
	}
	require.Less(t, len(ms), 300)
	for s := range int64(seconds) {
		got, age := ms.since(message.Position(s), seconds*1000), (seconds-s)*1000
		require.LessOrEqual(t, got, age)
		require.GreaterOrEqual(t, got, age-age/samplePrecision)
	}
}
