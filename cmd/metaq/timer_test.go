package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

func TestTimerCommands(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 2")
	l.ok("topic create bills --queues 1")
	timers := func(flags string) []admin.Timer {
		t.Helper()
		var list []admin.Timer
		l.json("timer list "+flags, &list)
		return list
	}
	require.Empty(t, timers(""))
	require.Empty(t, l.ok("timer list"))
	l.ok("message send --topic orders --queue 1 --key level --body by-level --property DELAY=18")
	l.ok("message send --topic orders --queue 0 --key hour --body in-an-hour --property TIMER_DELAY_SEC=3600")
	l.ok("message send --topic bills --queue 0 --key year --body soon --property TIMER_DELAY_MS=1800000")

	all := timers("")
	require.Len(t, all, 3)
	require.Equal(t, []string{"year", "hour", "level"}, []string{all[0].Keys, all[1].Keys, all[2].Keys}, "the next ones first")
	require.Equal(t, "broker-a orders 1 18", strings.Join([]string{all[2].Broker, all[2].Topic, strconv.Itoa(int(all[2].Queue)), strconv.Itoa(int(all[2].Level))}, " "))
	require.Len(t, timers("--topic orders"), 2)
	require.Len(t, timers("--limit 1"), 1)
	require.Contains(t, l.ok("timer list --limit 2"), "LEVEL")

	at := strconv.FormatInt(all[1].Position, 10)
	require.Contains(t, l.ok("timer show "+at+" --broker broker-a"), "in-an-hour")
	var shown struct {
		Due          int64
		RecallHandle string `json:"recall_handle"`
		Message      struct{ Body string }
	}
	l.json("timer show "+strconv.FormatInt(all[2].Position, 10), &shown)
	require.Equal(t, "by-level", shown.Message.Body)
	require.NotEmpty(t, shown.RecallHandle)

	for _, one := range all[:2] {
		l.ok("timer recall " + strconv.FormatInt(one.Position, 10) + " --yes")
	}
	require.Len(t, timers(""), 1)
	l.ok("timer recall " + strconv.FormatInt(all[2].Position, 10) + " --yes")
	require.Empty(t, timers(""))
	for _, line := range []string{"timer recall " + at + " --yes", "timer show 12345", "timer show " + at + " --broker other"} {
		code, _, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
		require.Equal(t, exitFailed, code, line)
		require.Regexp(t, "does not exist|no message waits", stderr, line)
	}
	for _, line := range []string{"timer recall x --yes", "timer show -1", "timer list --limit 0", "timer recall 5"} {
		code, _, stderr := metaq(append(strings.Fields(line), "--server", l.server)...)
		require.Equal(t, exitUsage, code, "%s: %s", line, stderr)
	}
}
