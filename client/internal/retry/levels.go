package retry

import (
	"slices"
	"time"
)

// Levels contains the server's default delay levels.
var Levels = [...]time.Duration{
	time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 3 * time.Minute, 4 * time.Minute, 5 * time.Minute,
	6 * time.Minute, 7 * time.Minute, 8 * time.Minute, 9 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour,
}

// Level is the first level whose delay is at least d, or else the last level. Levels count from 1.
func Level(d time.Duration) int32 {
	i, _ := slices.BinarySearch(Levels[:], d)
	return int32(min(i+1, len(Levels)))
}
