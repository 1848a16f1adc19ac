package conformance

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// timed sends a message that is due after some ms and returns the handle to recall it.
func (c *client) timed(ms int, key string) string {
	c.t.Helper()
	a := c.stored("T", 0, key, props("TIMER_DELAY_MS", fmt.Sprint(ms), "UNIQ_KEY", key))
	return string(a.Handle)
}

// theirs is a handle as RocketMQ's servers give them.
func theirs(words ...string) string {
	return base64.URLEncoding.EncodeToString([]byte(strings.Join(words, " ")))
}

// C087: a message is recalled once, and each other try says clearly why not.
func (s suite) TestC087ARecalledMessageIsNeverDelivered(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	r.makeTopic("U", 1)
	handle := c.timed(300, "A")
	words := strings.Split(string(mustDecode(t, handle)), " ")
	require.Equal(t, []string{"v1", "T", "broker-a"}, words[:3])
	require.Equal(t, "A", words[4])
	second := c.timed(300, "B")
	delivered := c.timed(10, "C")
	later := c.timed(3600_000, "D")

	a := c.recall("T", handle)
	require.NoError(t, a.err)
	require.Equal(t, "A", a.key)
	r.pass(time.Second)
	require.Equal(t, "C", string(c.await("T", 0, 0).Body))
	require.Equal(t, "B", string(c.await("T", 0, 1).Body), "the one between was recalled")

	for _, test := range []struct{ topic, handle, why string }{
		{"T", handle, "was recalled before"},
		{"T", delivered, "too late"},
		{"T", second, "too late"},
		{"U", later, "topic not match"},
		{"T", later[:len(later)-8], "invalid|never was"},
		{"T", "x", "invalid"},
		{"T", theirs("v1", "T", "other", words[3], "A"), "is of broker"},
		{"T", theirs("v1", "T", "broker-a", words[3], "Z"), "never was"},
		{"T", theirs("v1", "T", "broker-a", words[3], "A", "5"), "never was"},
		{"T", theirs("v1", "T", "broker-a", "77", "A", words[5]), "never was"},
		{"T", theirs("v1", "T", "broker-a", words[3], "D", words[5]), "never was"},
		{"T", theirs("v1", "T", "broker-a", words[3], "A", "999999999999"), "never was"},
	} {
		a := c.recall(test.topic, test.handle)
		requireRefused(t, a.err, refusal.IllegalOperation)
		require.Regexp(t, test.why, a.err.Error())
	}
	requireRefused(t, c.recall("none", later).err, refusal.TopicNotFound)

	rest := strings.Split(string(mustDecode(t, later)), " ")
	require.NoError(t, c.recall("T", theirs(rest[:5]...)).err)
	require.Zero(t, r.b.Gauges().Timers)
	require.Empty(t, c.send("T", 0, "now", props("TIMER_DELAY_MS", "0")).Handle)
	require.Empty(t, c.send("T", 0, "level", props("DELAY", "18")).Handle)
}

// The Go client takes "recalled before" for the success of its repeated request.
func (s suite) TestAClockThatIsBehindCallsNoDeliveredMessageRecalled(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	handle := c.timed(300, "A")
	r.pass(time.Second)
	c.await("T", 0, 0)
	r.pass(-time.Second)
	err := r.restart().recall("T", handle).err
	requireRefused(t, err, refusal.IllegalOperation)
	require.ErrorContains(t, err, "not pending")
}

func mustDecode(t *testing.T, handle string) []byte {
	t.Helper()
	raw, err := base64.URLEncoding.DecodeString(handle)
	require.NoError(t, err)
	return raw
}

// C084: the number of pending messages is right at all times, and 0 in the end.
func (s suite) TestC084TheNumberOfPendingMessagesIsExact(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	var handles []string
	for i := range 100 {
		c.timed(3+i%3, fmt.Sprint("soon", i))
		handles = append(handles, c.timed(3600_000, fmt.Sprint("late", i)))
	}
	for i, h := range handles[:50] {
		require.NoError(t, c.recall("T", h).err)
		if i < 10 {
			requireRefused(t, c.recall("T", theirs("v1", "T", "broker-a", fmt.Sprint(time.Now().UnixMilli()+5000), fmt.Sprint("none", i))).err, refusal.IllegalOperation)
			requireRefused(t, c.recall("T", h).err, refusal.IllegalOperation) // again
		}
	}
	eventually(t, func() bool { return r.b.Gauges().Timers == 50 }, "those that are left")
	c = r.restart()
	require.Equal(t, 50, r.b.Gauges().Timers)
	for _, h := range handles[50:] {
		require.NoError(t, c.recall("T", h).err)
	}
	require.Zero(t, r.b.Gauges().Timers)
	require.Len(t, c.pull("G", "T", 0, 0, atMost(1000)).records, 100)
}
