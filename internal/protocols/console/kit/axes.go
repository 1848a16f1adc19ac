package kit

import (
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/usecases/history"
)

// roundDurations, are round axis limits in seconds. Each limit and its half are displayed as whole numbers.
var roundDurations = []float64{2, 4, 10, 20, 40, 60, 2 * 60, 4 * 60, 10 * 60, 20 * 60, 40 * 60, 3600, 2 * 3600, 4 * 3600, 8 * 3600, 12 * 3600, 24 * 3600}

// AxisTop returns the end of an axis that reaches a peak: a round number whose half is round too.
func AxisTop(peak float64, unit history.Unit) float64 {
	scale, least := 1.0, 2.0
	switch unit {
	case history.Share:
		return 1
	case history.MessagesPerSecond:
		least = 1
	case history.Bytes, history.BytesPerSecond:
		for peak > 1000*scale {
			scale, least = 1024*scale, 1
		}
	case history.Seconds:
		if i, _ := slices.BinarySearch(roundDurations, peak); i < len(roundDurations) {
			return roundDurations[i]
		}
		scale = 86400
	case history.Count, history.Messages:
	}
	peak = max(peak/scale, least)
	decade := math.Pow10(int(math.Log10(peak)))
	if peak <= decade {
		return decade * scale
	}
	return 2 * math.Ceil(peak/decade/2) * decade * scale
}

// TimeLabels names the start, the middle and the end of a time axis, in the server's zone.
func TimeLabels(from, to int64) (labels []string) {
	end := time.UnixMilli(to)
	for _, millis := range []int64{from, (from + to) / 2, to} {
		t, layout := time.UnixMilli(millis), "15:04"
		if time.Duration(to-from)*time.Millisecond < 10*time.Minute {
			layout = time.TimeOnly
		} else if t.YearDay() != end.YearDay() {
			layout = "01-02 15:04"
		}
		labels = append(labels, t.Format(layout))
	}
	return labels
}
