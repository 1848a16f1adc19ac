package ops_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/bench"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// amount is how many messages a test takes: a few, or as many as a variable says. Then the figures count too.
func amount(t *testing.T, variable string, usual int) (n int, measured bool) {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return usual, false
	}
	n, err := strconv.Atoi(text)
	require.NoError(t, err)
	return n, true
}

// bench runs `metaq bench produce` against the server until it ends.
func (s *server) bench(args ...string) (r bench.ProduceResult) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), binary, append([]string{"bench", "produce", "--server", s.addrs["nameserver"], "--output", "json"}, args...)...)
	cmd.Env = environment()
	out, err := cmd.Output()
	require.NoError(s.t, err, "%s", out)
	require.NoError(s.t, json.Unmarshal(out, &r))
	return r
}

// untilTimers waits until so many messages wait for their time.
func (s *server) untilTimers(n int) {
	s.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for late := time.After(limit); s.metric("metaq_timers_pending") != float64(n); {
		select {
		case <-tick.C:
		case <-late:
			s.t.Fatalf("%v messages wait for their time, not %d", s.metric("metaq_timers_pending"), n)
		}
	}
}

// Messages that are far away take no memory, not even after a kill, and do not delay those that are due. In full:
// METAQ_TIMERS=10000000 go test -run TestTimersTakeNoMemory -v ./test/ops
func TestTimersTakeNoMemory(t *testing.T) {
	n, measured := amount(t, "METAQ_TIMERS", 20_000)
	dir := t.TempDir()
	more := []string{"--set", "segment-bytes=128MiB"}
	s := start(t, dir, more...)
	r := s.bench("--topic", "far", "--delay", "900h", "--count", strconv.Itoa(n), "--connections", "4", "--in-flight", "1024")
	look := func(when string) {
		t.Helper()
		require.InDelta(t, n, s.metric("metaq_timers_pending"), 0)
		memory := s.metric("process_resident_memory_bytes") / (1 << 20)
		t.Logf("%s: %d messages wait, %.0f MiB resident", when, n, memory)
		require.Less(t, memory, 1024.0)
	}
	t.Logf("%.0f a second were sent", r.Rate)
	look("sent")
	s.kill()
	begun := time.Now()
	s = start(t, dir, more...)
	t.Logf("ready %v after a kill", time.Since(begun).Round(time.Millisecond))
	look("after a kill")
	s.bench("--topic", "near", "--delay", "100ms", "--count", "1000", "--connections", "4")
	s.untilTimers(n)
	late := s.late("near", 1000)
	t.Logf("messages that are due come %v late at the most", late)
	if measured {
		require.Less(t, late, 100*time.Millisecond)
	}
	s.stop()
}

// late reads n messages of a topic that were delayed, and returns how late the last one of them came. None may be early,
// or be there twice.
func (s *server) late(topic string, n int) (late time.Duration) {
	s.t.Helper()
	c := s.dial()
	seen := map[string]bool{}
	for queue := range int32(8) {
		for offset := int64(0); ; {
			a := c.call(pullCommand(topic, queue, offset, 0))
			if a.Code == protocol.RespPullNotFound {
				break
			}
			require.EqualValues(s.t, protocol.RespSuccess, a.Code, a.Remark)
			for b := a.Body; len(b) > 0; offset++ {
				var r message.Record
				size, err := r.Parse(b)
				require.NoError(s.t, err)
				b = b[size:]
				text, _ := message.Property(r.Properties, message.PropertyTimerOutMs)
				due, err := strconv.ParseInt(string(text), 10, 64)
				require.NoError(s.t, err)
				require.GreaterOrEqual(s.t, r.StoreTime, due, "it came early")
				late = max(late, time.Duration(r.StoreTime-due)*time.Millisecond)
				key, _ := message.Property(r.Properties, message.PropertyUniqueKey)
				require.False(s.t, seen[string(key)], "%s is there twice", key)
				seen[string(key)] = true
			}
		}
	}
	require.Len(s.t, seen, n)
	return late
}

// Many messages that are due at one moment come at once, and others are sent meanwhile as before. In full:
// METAQ_TIMERS_TOGETHER=100000 go test -run TestManyTimersTogether -v ./test/ops
func TestManyTimersTogether(t *testing.T) {
	n, measured := amount(t, "METAQ_TIMERS_TOGETHER", 5_000)
	wait := 2 * time.Second
	if measured {
		wait = 8 * time.Second
	}
	s := start(t, t.TempDir(), "--set", "segment-bytes=128MiB")
	due := time.Now().Add(wait)
	s.bench("--topic", "together", "--delay", wait.String(), "--together", "--count", strconv.Itoa(n), "--connections", "4", "--in-flight", "256")
	load := func(when string, d time.Duration) {
		r := s.bench("--topic", "others", "--rate", "2000", "--connections", "4", "--duration", d.String())
		t.Logf("sends %s: half within %.1f ms, 99 %% within %.1f ms, all within %.1f ms", when, r.Latency.P50/1000, r.Latency.P99/1000, r.Latency.Max/1000)
	}
	if left := time.Until(due) - 500*time.Millisecond; left > 0 {
		load("before", left)
	}
	load("while they come", 2*time.Second)
	s.untilTimers(0)
	late := s.late("together", n)
	t.Logf("%d messages that were due at one moment came within %v", n, late)
	if measured {
		require.Less(t, late, time.Second)
	}
	s.stop()
}
