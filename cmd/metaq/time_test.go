package main

import (
	"go/build"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func TestTheProgramHasItsOwnZoneData(t *testing.T) {
	program, err := build.ImportDir(".", 0)
	require.NoError(t, err)
	require.Contains(t, program.Imports, "time/tzdata")
}

func TestAnUnknownZoneRefusesOnlyLocalTimes(t *testing.T) {
	t.Setenv("TZ", "Asia/Shangai")
	for _, text := range []string{"2026-11-30T12:00+08:00", "2026-11-30T04:00:00Z", "2026-11-30 12:00:00.000 UTC+08:00", "2026-11-30 04:00 UTC", "1h"} {
		ms, err := cli.ParseMoment(text, time.Date(2026, 11, 30, 5, 0, 0, 0, time.UTC))
		require.NoError(t, err, text)
		require.Equal(t, time.Date(2026, 11, 30, 4, 0, 0, 0, time.UTC).UnixMilli(), ms, text)
	}
	for _, line := range []string{"offset reset -g a -t b -y --to", "message tail -t a --from", "export parquet -t a --to x --until", "dead-letter list -g a --from"} {
		code, _, stderr := metaq(strings.Fields(line + " 2026-11-30T12:00")...)
		require.Equal(t, exitUsage, code, line)
		require.Contains(t, stderr, "is a local time, but TZ=Asia/Shangai names no known time zone", line)
	}
	_, _, stderr := metaq("server", "--config", "/nowhere.yaml")
	require.Regexp(t, `"level":"WARN".*TZ=Asia/Shangai.*\n.*no such configuration file`, stderr)
}

func TestTimesAndPlacesOfMessages(t *testing.T) {
	l := startLive(t)
	t.Setenv("NAMESRV_ADDR", l.server)
	l.ok("topic create orders --queues 4")
	first := firstQueue
	t.Cleanup(func() { firstQueue = first })
	firstQueue = func(n int) int { return n - 1 }
	var sent []struct{ Queue int }
	l.json("message send -t orders -b x -c 2 -p amount=7", &sent)
	require.Equal(t, []struct{ Queue int }{{3}, {0}}, sent)

	require.Contains(t, l.ok("message get -t orders"), "STORED (UTC)")
	require.Regexp(t, `DUE \(UTC\).*\nbroker-a +3  \d{4}-\d\d-\d\d \d\d:\d\d:\d\d `, l.ok("message send -t orders -b later --delay 1h"))
	_, _, stderr := metaq(strings.Fields("offset reset -g late -t orders --create-group --dry-run --to 2999-01-01")...)
	require.Contains(t, stderr, "warning: --to 2999-01-01 00:00:00 UTC is in the future")

	l.ok("message send -t orders -b large -p amount=700")
	require.Equal(t, "large", l.ok("message get -t orders --sql amount>100 --raw"))
	require.Equal(t, "x", l.ok("message get -t orders --sql amount<100 --from earliest -c 1 --raw"))
	require.Empty(t, l.ok("message get -t orders --sql amount<100 --contains large --raw"))

	l.ok("message send -t retried -b x")
	_, stdout, stderr := metaq(strings.Fields("message consume -t retried -g billing -c 2 --retry-after 1ms -- false")...)
	require.Regexp(t, `^\S+ broker-a/3@0 x\n\S+ broker-a/retry-1 x\n$`, stdout)
	require.Equal(t, 1, strings.Count(stderr, "times are in UTC\n"))
}
