package noderecord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRepairsAreSummedUpAndForgotten(t *testing.T) {
	start := time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)
	repair := func(part string, days int, cause string) Repair {
		return Repair{Node: "a:1", Shard: "broker-a", Part: part, Count: 1, Bytes: 10, Time: start.AddDate(0, 0, days), Cause: cause}
	}
	first := Repairs{}.With(repair("log", 0, "one")).With(repair("views", 1, "two"))
	all := first.With(repair("log", 20, "three"))
	require.Equal(t, "one", first[0].Cause, "a list is never changed")
	require.Len(t, all, 2)
	require.Equal(t, "a:1 has repaired its log of broker-a 2 times (20 bytes), last on 2026-03-22T08:00:00Z: three", all[1].String())
	require.Equal(t, all[1:], all.Recent(start.AddDate(0, 0, 40)))
}
