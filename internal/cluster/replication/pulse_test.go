package replication

import (
	"context"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// countingWrites counts pulses.
type countingWrites struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingWrites) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestAnIdleStreamHasNoPulsesAndIsGivenUpWhenOneIsOwed(t *testing.T) {
	for _, nodeIsLost := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			o, pulses, ended := NewOutbox(), &countingWrites{Conn: theirs}, make(chan error, 1)
			var lost atomic.Bool
			receiver := &countedConn{Conn: pulses}
			pulsing, stopPulses := context.WithCancel(t.Context())
			defer stopPulses()
			go func() { ended <- write(t.Context(), ours, o, func() bool { return !lost.Load() }) }()
			go io.Copy(io.Discard, receiver)
			go sendPulses(pulsing, receiver, func() bool { return true })

			for range 3 {
				before := pulses.writes.Load()
				o.Put(appending(t, []byte("frame")))
				<-time.After(time.Minute + 1300*time.Millisecond)
				require.Empty(t, ended)
				require.Equal(t, before+1, pulses.writes.Load())
			}

			stopPulses()
			begun := time.Now()
			lost.Store(nodeIsLost)
			if !nodeIsLost {
				o.Put(appending(t, []byte("frame")))
			}
			require.ErrorIs(t, <-ended, os.ErrDeadlineExceeded)
			require.LessOrEqual(t, time.Since(begun), silenceTime)
		})
	}
}
