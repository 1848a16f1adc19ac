package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// untilPopsWait waits until n pops of group G wait for topic T.
func (r *rig) untilPopsWait(n int32) {
	eventually(r.t, func() bool { return r.popsWaiting("G", "T") == n }, fmt.Sprint(n, " waiting pops"))
}

// Each message goes to the pop that has waited longest, on whichever event loop its connection is.
func (s suite) TestWaitingPopsTakeTurns(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	var members [3]*client
	var waits [3]<-chan popped
	for i := range members {
		members[i] = r.client()
		waits[i] = members[i].popLater("G", "T")
		r.untilPopsWait(int32(i + 1))
	}
	for n := range 30 {
		c.mustSend("T", 0, fmt.Sprint(n), "")
		i := n % len(members)
		got := poppedOf(t, wait(t, waits[i]))
		require.Len(t, got, 1)
		require.Equal(t, fmt.Sprint(n), string(got[0].Record.Body))
		waits[i] = members[i].popLater("G", "T")
		r.untilPopsWait(3)
	}
}

// The pops behind the first get what it leaves, and move up when its connection ends.
func (s suite) TestNoWaitingPopIsForgotten(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	r.makeGroup("G", nil)
	gone := r.client()
	gone.popLater("G", "T")
	r.untilPopsWait(1)
	var waits []<-chan popped
	for i := range 3 {
		waits = append(waits, r.client().popLater("G", "T", popAtMost(1)))
		r.untilPopsWait(int32(i + 2))
	}
	gone.close()
	r.untilPopsWait(3)
	for range waits {
		c.mustSend("T", 0, "x", props("TIMER_DELAY_MS", "1000"))
	}
	r.pass(time.Second) // they arrive in one entry
	for _, answer := range waits {
		require.Len(t, poppedOf(t, wait(t, answer)), 1)
	}
}
