package history

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

const hour = 3600

func lagAt(second, lag int64) *sample.Sample {
	return &sample.Sample{At: time.Unix(1e9+second, 0), Groups: []sample.Group{{Name: "billing", Lag: lag}}}
}

func lags(t *testing.T, h *History, reach time.Duration) Series {
	s, err := h.Series(Query{Metric: GroupLag, Subject: "billing", Range: reach})
	require.NoError(t, err)
	return s
}

// record does with a sample what a Keeper does in memory.
func record(h *History, s *sample.Sample) {
	if h.Add(s) {
		now, _ := h.checkpoint()
		h.age(now)
	}
}

// gaps counts the places at which a series is interrupted.
func gaps(s Series) (n int) {
	for i := 1; i < len(s.Times); i++ {
		if s.Starts[i] > s.Times[i-1] {
			n++
		}
	}
	return n
}

func TestYoungHistoryHasEverySample(t *testing.T) {
	var h History
	require.Empty(t, lags(t, &h, 0).Times)
	want := []float32{0, 5, 0, 2, 1, 1, 8, 0, 3}
	for i, lag := range want {
		record(&h, lagAt(int64(i)*10, int64(lag)))
	}
	require.Equal(t, want, lags(t, &h, 0).Values)
	require.Equal(t, Messages, lags(t, &h, 0).Unit)
	record(&h, lagAt(-60, 7))
	require.Equal(t, []float32{7}, lags(t, &h, 0).Values, "the clock was set back")
}

func TestPeakStaysForADayAndThenTakesNoRoom(t *testing.T) {
	var h History
	const peak = 5000
	for second := int64(0); second < peak+25*hour; second += 10 {
		record(&h, lagAt(second, map[int64]int64{peak: 9}[second]))
		require.LessOrEqual(t, len(h.points), 24*4+75)
		if second < peak || second%70 != 0 {
			continue
		}
		for _, reach := range []time.Duration{15 * time.Minute, time.Hour, 6 * time.Hour, Retention} {
			s, age := lags(t, &h, reach), time.Duration(second-peak)*time.Second
			if age < reach || age > reach+15*time.Minute {
				require.Equal(t, age < reach, slices.Contains(s.Values, 9), "a peak of age %v in %v", age, reach)
			}
			require.GreaterOrEqual(t, s.Times[len(s.Times)-1]-s.Starts[0], min(reach.Milliseconds(), 1000*second))
			require.True(t, len(s.Times) >= 16 && len(s.Times) <= maxPoints, "%d points in %v", len(s.Times), reach)
			require.Zero(t, gaps(s))
		}
	}
	require.Empty(t, h.indexes)

	other := lagAt(peak+25*hour, 0)
	other.Groups = append(other.Groups, sample.Group{Name: "other", Lag: 4})
	record(&h, other)
	require.Empty(t, h.free, "the new series has the indexes of the old one")
	require.Zero(t, slices.Max(lags(t, &h, Retention).Values))
}

func TestAnEvenSeriesDoesNotDropAtItsEnd(t *testing.T) {
	var h History
	for second := int64(0); second < 3*hour; second += 10 {
		record(&h, lagAt(second, 1+second/10%6)) // each minute has the peak 6
		if second < hour || second%130 != 0 {
			continue
		}
		for _, reach := range []time.Duration{15 * time.Minute, time.Hour, 6 * time.Hour} {
			s, err := h.Series(Query{Metric: GroupLag, Subject: "billing", Range: reach, Even: true})
			require.NoError(t, err)
			lower := slices.DeleteFunc(slices.Clone(s.Values), func(x float32) bool { return x == 6 })
			require.LessOrEqual(t, len(lower), 1, "only where samples meet points may a span be shorter: %v", s.Values)
			require.Equal(t, []float32{6}, s.Values[len(s.Values)-1:])
			require.Zero(t, gaps(s))
		}
	}
	record(&h, lagAt(3*hour+600, 1))
	s, err := h.Series(Query{Metric: GroupLag, Subject: "billing", Even: true})
	require.NoError(t, err)
	require.Equal(t, 1, gaps(s))
	require.Equal(t, []float32{6, 1}, s.Values[len(s.Values)-2:])
}

func TestFewerPointsKeepPeaks(t *testing.T) {
	var h History
	for i, lag := range []int64{1, 7, 2, 3, 0, 0} {
		record(&h, lagAt(int64(i), lag))
	}
	s, err := h.Series(Query{Metric: GroupLag, Subject: "billing", Points: 3})
	require.NoError(t, err)
	require.Equal(t, []float32{7, 3, 0}, s.Values)
	require.Zero(t, gaps(s))
}

func TestSeriesWithoutRoomIsUnknownNotZero(t *testing.T) {
	var h History
	crowd := &sample.Sample{At: time.Unix(1e9, 0), Topics: make([]sample.Topic, maxSeries/4+1)}
	for i := range crowd.Topics {
		crowd.Topics[i] = sample.Topic{Name: strconv.Itoa(i), Stored: 1, InRate: 1, OutRate: 1, InByteRate: 1}
	}
	record(&h, crowd)
	record(&h, lagAt(1800, 3))
	require.Len(t, h.indexes, maxSeries)
	require.Empty(t, lags(t, &h, 0).Values)

	h.checkpoint()
	h.recent = nil // as many later samples would
	h.age(lagAt(25*hour, 0).At.UnixMilli())
	record(&h, lagAt(25*hour, 4))
	require.Equal(t, []float32{4}, lags(t, &h, Retention).Values)
}

func TestMemoryIsBoundedWhileNothingIsSaved(t *testing.T) {
	var h History
	for second := range int64(3 * hour) {
		h.Add(lagAt(second, 1))
	}
	require.Len(t, h.recent, recentSamples)
	require.Less(t, len(h.points), 100)
	require.Zero(t, gaps(lags(t, &h, Retention)))
}

func TestRefusals(t *testing.T) {
	var h History
	_, err := h.Series(Query{Metric: "nothing"})
	require.ErrorContains(t, err, "group-lag")
	_, err = h.Series(Query{Metric: In, Range: Retention + time.Second})
	require.ErrorContains(t, err, "reaches back 24h")
}

func TestEveryMetricHasANumberInAFile(t *testing.T) {
	require.Less(t, len(metrics), newSubject)
}

func FuzzDecode(f *testing.F) {
	var h History
	h.Add(lagAt(0, 3))
	_, spans := h.checkpoint()
	f.Add(h.content(spans[0]))
	f.Add([]byte{version, flagOverflow, 1, 3, 'n', 'e', 'w', newSubject, 1, 'x', 0x3f, 0x80, 0, 0})
	f.Fuzz(func(t *testing.T, content []byte) {
		d, err := decode(content)
		if err != nil {
			return
		}
		var first, second History
		span := Span{1, 2}
		first.load(span, d)
		again, err := decodeFile(first.encode(span))
		require.NoError(t, err)
		second.load(span, again)
		require.Equal(t, first.content(span), second.content(span))
	})
}
