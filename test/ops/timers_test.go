package ops_test

import (
	"cmp"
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

// amount is how many messages a benchmark takes: the usual number, or as many as a variable says.
func amount(b *testing.B, variable, usual string) int {
	b.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), usual))
	require.NoError(b, err)
	return n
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

func TestTimersTakeNoMemory(t *testing.T) { timersFarAway(t, 20_000) }

// BenchmarkTimersFarAway needs 20 GB of disk, unless METAQ_TIMERS names fewer messages.
func BenchmarkTimersFarAway(b *testing.B) {
	b.ReportMetric(float64(timersFarAway(b, amount(b, "METAQ_TIMERS", "10000000")).Milliseconds()), "ms-late")
}

// timersFarAway checks that n messages that are far away take no memory, not even after a kill. It returns how late others come that are due.
func timersFarAway(t testing.TB, n int) time.Duration {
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
	s.stop()
	return late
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

// Many messages that are due at one moment all come, while others are sent.
func TestManyTimersTogether(t *testing.T) {
	const n = 5_000
	s := startWithTimersTogether(t, n, 2*time.Second)
	s.bench("--topic", "others", "--rate", "2000", "--connections", "4", "--count", "6000")
	s.untilTimers(0)
	s.late("together", n)
	s.stop()
}

func startWithTimersTogether(t testing.TB, n int, delay time.Duration) *server {
	s := start(t, t.TempDir(), "--set", "segment-bytes=128MiB")
	s.bench("--topic", "together", "--delay", delay.String(), "--together", "--count", strconv.Itoa(n), "--connections", "4", "--in-flight", "256")
	return s
}

// BenchmarkTimersTogether measures how late the last of many messages comes that are due at one moment, and the latency of other sends.
func BenchmarkTimersTogether(b *testing.B) {
	const delay = 8 * time.Second
	n, due := amount(b, "METAQ_TIMERS_TOGETHER", "100000"), time.Now().Add(delay)
	s := startWithTimersTogether(b, n, delay)
	load := func(when string, d time.Duration) {
		r := s.bench("--topic", "others", "--rate", "2000", "--connections", "4", "--duration", d.String())
		b.Logf("sends %s: half within %.1f ms, 99 %% within %.1f ms, all within %.1f ms", when, r.Latency.P50/1000, r.Latency.P99/1000, r.Latency.Max/1000)
	}
	if left := time.Until(due) - 500*time.Millisecond; left > 0 {
		load("before", left)
	}
	load("while they come", 2*time.Second)
	s.untilTimers(0)
	b.ReportMetric(float64(s.late("together", n).Milliseconds()), "ms-late")
	s.stop()
}
