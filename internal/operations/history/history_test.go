package history

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/operations/sample"
)

var viewer = &broker.Caller{Identity: broker.Identity{User: "support", Role: broker.Viewer}}

func lagAt(second, lag int64) *sample.Sample {
	return &sample.Sample{At: time.Unix(1e9+second, 0), Groups: []sample.Group{{Name: "billing", Lag: lag}}}
}

func lags(t *testing.T, h *History) Series {
	s, err := h.Series(viewer, GroupLag, "billing")
	require.NoError(t, err)
	return s
}

func TestYoungHistoryHasEverySample(t *testing.T) {
	var h History
	require.Empty(t, lags(t, &h).Times)
	for i, lag := range []int64{0, 5, 0, 2} {
		h.Add(lagAt(int64(i)*10, lag))
	}
	require.Equal(t, []float32{0, 5, 0, 2}, lags(t, &h).Values)
	h.Add(lagAt(-60, 7))
	require.Equal(t, []float32{7}, lags(t, &h).Values, "the clock was set back")
}

func TestPeakStaysForAnHourAndThenTakesNoRoom(t *testing.T) {
	var h History
	const peak = 5000
	for second := int64(0); second < peak+3900; second += 10 {
		h.Add(lagAt(second, map[int64]int64{peak: 9}[second]))
		if s := lags(t, &h); second >= peak && second <= peak+3600 {
			require.Contains(t, s.Values, float32(9))
			require.Greater(t, s.Times[len(s.Times)-1]-s.Times[0], int64(57*60_000))
			for i := range len(s.Times) - 1 {
				require.LessOrEqual(t, s.Times[i+1]-s.Times[i], int64(120_000))
			}
		}
	}
	require.Empty(t, h.series)
}

func TestSeriesWithoutRoomIsUnknownNotZero(t *testing.T) {
	var h History
	crowd := &sample.Sample{At: time.Unix(1e9, 0), Topics: make([]sample.Topic, maxSeries/4+1)}
	for i := range crowd.Topics {
		crowd.Topics[i] = sample.Topic{Name: strconv.Itoa(i), Stored: 1, InRate: 1, OutRate: 1, InByteRate: 1}
	}
	h.Add(crowd)
	h.Add(lagAt(1800, 3))
	require.Len(t, h.series, maxSeries)
	require.Empty(t, lags(t, &h).Values)
	h.Add(lagAt(3700, 4))
	require.Equal(t, []float32{4}, lags(t, &h).Values)
}

func TestRefusals(t *testing.T) {
	var h History
	_, err := h.Series(viewer, "nothing", "")
	require.ErrorContains(t, err, "group-lag")
	_, err = h.Series(&broker.Caller{}, In, "")
	require.Equal(t, refusal.Unauthenticated, refusal.Of(err).Reason)
}

// BenchmarkAdd records 10,000 busy topics and 5,000 busy groups.
func BenchmarkAdd(b *testing.B) {
	s := &sample.Sample{At: time.Unix(1e9, 0)}
	for i := range 10_000 {
		s.Topics = append(s.Topics, sample.Topic{Name: strconv.Itoa(i), Stored: 1, InRate: 1, OutRate: 1, InByteRate: 1})
	}
	for i := range 5000 {
		s.Groups = append(s.Groups, sample.Group{Name: strconv.Itoa(i), Members: 1, Lag: 1, LagAge: time.Second, OutRate: 1})
	}
	var h History
	for b.Loop() {
		s.At = s.At.Add(10 * time.Second)
		h.Add(s)
	}
}
