package replication

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// The receiver of a stream of messages sends a byte, a pulse, each pulseTime. Without one for silenceTime the sender connects anew: TCP alone may take
// minutes after a partition. An idle stream needs no pulses while the two nodes hear each other's states.
const pulseTime, silenceTime = 2 * time.Second, 4 * time.Second

// countedConn shows whether its reader has made progress.
type countedConn struct {
	net.Conn
	steps atomic.Uint64 // odd while a Read waits
}

// Read implements net.Conn.
func (c *countedConn) Read(b []byte) (int, error) {
	c.steps.Add(1)
	defer c.steps.Add(1)
	return c.Conn.Read(b)
}

// sendPulses returns when ctx ends or the connection breaks. mayRest says that the sender expects no pulses on an idle stream.
func sendPulses(ctx context.Context, c *countedConn, mayRest func() bool) {
	for last := uint64(0); period.Sleep(ctx, period.Until(pulseTime)); {
		steps := c.steps.Load()
		idle := steps == last && steps%2 == 1 // a reader that waits for its shard is not idle
		last = steps
		if idle && mayRest() {
			continue
		}
		if _, err := c.Write([]byte{0}); err != nil {
			return
		}
	}
}

// hearPulses returns when the connection breaks, or a pulse is overdue. heard says that the receiver's process is known to be reachable.
func hearPulses(c net.Conn, o *Outbox, heard func() bool) error {
	deadline := time.Now().Add(silenceTime)
	for b := make([]byte, 16); ; {
		c.SetReadDeadline(deadline)
		_, err := c.Read(b)
		switch since := o.unconfirmedSince(err == nil); {
		case err == nil:
			deadline = time.Now().Add(silenceTime)
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case since.IsZero() && heard():
			deadline = time.Now().Add(period.Until(silenceTime))
		case time.Since(since) < silenceTime:
			deadline = since.Add(silenceTime)
		default:
			return err
		}
	}
}
